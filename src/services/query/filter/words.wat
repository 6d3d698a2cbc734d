;; The inner loops of word-splitter.ts, which lays out the memory. `npm run generate` compiles this file.
(module
  (memory (export "memory") 1)

  ;; Writes the bytes of [at, end) from `out` on, as words have them, and a zero after them. Answers where that ends.
  ;; A letter becomes lower case and a digit `0`. A dot between digits and a byte beyond ASCII stay, and any other byte becomes zero.
  ;; It reads one byte before `at`, and reads and writes up to 17 bytes beyond what counts. `out` may be `at`.
  (func (export "fold") (param $at i32) (param $end i32) (param $out i32) (result i32)
    (local $bytes v128) (local $lower v128) (local $zeros v128) (local $tens v128) (local $outEnd i32)
    (local.set $zeros (i8x16.splat (i32.const 0x30)))
    (local.set $tens (i8x16.splat (i32.const 10)))
    (local.set $outEnd (i32.add (local.get $out) (i32.sub (local.get $end) (local.get $at))))
    (loop $sixteens
      (local.set $bytes (v128.load (local.get $at)))
      (local.set $lower (v128.or (local.get $bytes) (i8x16.splat (i32.const 0x20))))
      (v128.store (local.get $out)
        (v128.or
          (v128.or
            (v128.and (local.get $lower)
              (i8x16.lt_u (i8x16.sub (local.get $lower) (i8x16.splat (i32.const 0x61))) (i8x16.splat (i32.const 26))))
            (v128.and (local.get $zeros) (i8x16.lt_u (i8x16.sub (local.get $bytes) (local.get $zeros)) (local.get $tens))))
          (v128.and (local.get $bytes)
            (v128.or
              (i8x16.lt_s (local.get $bytes) (v128.const i64x2 0 0))
              (v128.and
                (i8x16.eq (local.get $bytes) (i8x16.splat (i32.const 0x2e)))
                (i8x16.lt_u
                  (i8x16.max_u
                    (i8x16.sub (v128.load (i32.sub (local.get $at) (i32.const 1))) (local.get $zeros))
                    (i8x16.sub (v128.load offset=1 (local.get $at)) (local.get $zeros)))
                  (local.get $tens)))))))
      (local.set $at (i32.add (local.get $at) (i32.const 16)))
      (local.set $out (i32.add (local.get $out) (i32.const 16)))
      (br_if $sixteens (i32.lt_u (local.get $at) (local.get $end))))
    (i32.store8 (local.get $outEnd) (i32.const 0))
    (i32.add (local.get $outEnd) (i32.const 1)))

  ;; Writes the place of each word of three bytes or more in the folded bytes [at, end) from `out` on, and answers where the places end.
  ;; A zero must precede the bytes, and 64 must follow them. The first 64 bytes of the memory are 32 times 0xff and 32 zeros.
  ;; They are followed by 8,192 slots of 32 bytes, which remember words that were written. Such a word is not written again.
  (func (export "split") (param $at i32) (param $end i32) (param $out i32) (result i32)
    (local $gaps i64) (local $starts i64) (local $word i32) (local $length i32) (local $slot i32)
    (local $head v128) (local $tail v128) (local $both v128) (local $none v128)
    (local.set $at (i32.sub (local.get $at) (i32.const 1)))
    (loop $sixties
      (local.set $gaps
        (i64.or
          (i64.extend_i32_u
            (i32.or
              (i8x16.bitmask (i8x16.eq (v128.load (local.get $at)) (local.get $none)))
              (i32.shl (i8x16.bitmask (i8x16.eq (v128.load offset=16 (local.get $at)) (local.get $none))) (i32.const 16))))
          (i64.shl
            (i64.extend_i32_u
              (i32.or
                (i8x16.bitmask (i8x16.eq (v128.load offset=32 (local.get $at)) (local.get $none)))
                (i32.shl (i8x16.bitmask (i8x16.eq (v128.load offset=48 (local.get $at)) (local.get $none))) (i32.const 16))))
            (i64.const 32))))
      ;; A word begins after a gap that no other follows within three bytes. That is known of the first 60 places.
      (local.set $starts
        (i64.and
          (i64.and (local.get $gaps) (i64.const 0x0fffffffffffffff))
          (i64.xor (i64.const -1)
            (i64.or (i64.shr_u (local.get $gaps) (i64.const 1))
              (i64.or (i64.shr_u (local.get $gaps) (i64.const 2)) (i64.shr_u (local.get $gaps) (i64.const 3)))))))
      (block $done
        (loop $words
          (br_if $done (i64.eqz (local.get $starts)))
          (local.set $word (i32.add (i32.add (local.get $at) (i32.const 1)) (i32.wrap_i64 (i64.ctz (local.get $starts)))))
          (local.set $starts (i64.and (local.get $starts) (i64.sub (local.get $starts) (i64.const 1))))
          (local.set $head (v128.load (local.get $word)))
          (local.set $tail (v128.load offset=16 (local.get $word)))
          (local.set $length
            (i32.ctz
              (i32.or
                (i8x16.bitmask (i8x16.eq (local.get $head) (local.get $none)))
                (i32.shl (i8x16.bitmask (i8x16.eq (local.get $tail) (local.get $none))) (i32.const 16)))))
          ;; A word of 32 bytes or more does not fit a slot, and is written each time.
          (if (i32.lt_u (local.get $length) (i32.const 32))
            (then
              (local.set $head (v128.and (local.get $head) (v128.load (i32.sub (i32.const 32) (local.get $length)))))
              (local.set $tail (v128.and (local.get $tail) (v128.load (i32.sub (i32.const 48) (local.get $length)))))
              (local.set $both (i8x16.add (local.get $head) (local.get $tail)))
              (local.set $slot
                (i32.shl
                  (i32.wrap_i64
                    (i64.shr_u
                      (i64.add
                        (i64.mul (i64x2.extract_lane 0 (local.get $both)) (i64.const 0x9e3779b97f4a7c15))
                        (i64.mul (i64x2.extract_lane 1 (local.get $both)) (i64.const 0xc2b2ae3d27d4eb4f)))
                      (i64.const 51)))
                  (i32.const 5)))
              (br_if $words
                (i32.eqz
                  (v128.any_true
                    (v128.or
                      (v128.xor (local.get $head) (v128.load offset=64 (local.get $slot)))
                      (v128.xor (local.get $tail) (v128.load offset=80 (local.get $slot)))))))
              (v128.store offset=64 (local.get $slot) (local.get $head))
              (v128.store offset=80 (local.get $slot) (local.get $tail))))
          (i32.store (local.get $out) (local.get $word))
          (local.set $out (i32.add (local.get $out) (i32.const 4)))
          (br $words)))
      (local.set $at (i32.add (local.get $at) (i32.const 60)))
      (br_if $sixties (i32.lt_u (local.get $at) (local.get $end))))
    (local.get $out)))
