;; The inner loops of keys.ts, which says what a key is and lays out the memory. `npm run generate` compiles this file.
(module
  (memory (export "memory") 1)

  ;; Writes the keys of the grams that begin in [at, end) from `out` on, some more than once, and answers where they end.
  ;; It takes four grams at a time, so it reads up to 20 bytes and writes up to 16 beyond what counts.
  ;; The first 256 bytes of the memory hold, for each choice among four lanes, the swizzle that moves them to the front.
  (func (export "sample") (param $at i32) (param $end i32) (param $out i32) (result i32)
    (local $wordPlaces v128) (local $caseBits v128) (local $firstFactor v128) (local $secondFactor v128) (local $low v128)
    ;; These are the first and the last four bytes of each gram.
    (local $heads v128) (local $tails v128)
    ;; These are each gram's hash, and the least of the three and of the nine hashes that end with it.
    (local $hash v128) (local $three v128) (local $nine v128)
    ;; These are the same of earlier rounds. They begin as zeros, which keeps incomplete windows out.
    (local $lastHash v128) (local $lastThree v128) (local $earlierThree v128) (local $lastNine v128)
    (local $isLow v128) (local $chosen i32)

    (local.set $wordPlaces (v128.const i8x16 0 1 2 3  1 2 3 4  2 3 4 5  3 4 5 6))
    ;; These bits make ASCII letters lower case. That other bytes fall together as well only costs a little precision.
    (local.set $caseBits (i8x16.splat (i32.const 0x20)))
    (local.set $firstFactor (i32x4.splat (i32.const 0x9e3779b1)))
    (local.set $secondFactor (i32x4.splat (i32.const 0x85ebca6b)))
    ;; One hash in eight is below this.
    (local.set $low (i32x4.splat (i32.const 0x10000000)))
    (local.set $tails (v128.or (i8x16.swizzle (v128.load (local.get $at)) (local.get $wordPlaces)) (local.get $caseBits)))

    (loop $grams
      (local.set $heads (i32x4.mul (local.get $tails) (local.get $firstFactor)))
      (local.set $tails
        (v128.or (i8x16.swizzle (v128.load offset=4 (local.get $at)) (local.get $wordPlaces)) (local.get $caseBits)))
      ;; hash = ((head ^ (head >>> 15) ^ tail) * secondFactor) >>> 1
      (local.set $hash
        (i32x4.shr_u
          (i32x4.mul
            (v128.xor (v128.xor (local.get $heads) (i32x4.shr_u (local.get $heads) (i32.const 15))) (local.get $tails))
            (local.get $secondFactor))
          (i32.const 1)))

      ;; The shuffles give the values of 1 and 2 grams ago, and then those of 3 and 6 grams ago.
      (local.set $three
        (i32x4.min_s (local.get $hash)
          (i32x4.min_s
            (i8x16.shuffle 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 (local.get $lastHash) (local.get $hash))
            (i8x16.shuffle 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 (local.get $lastHash) (local.get $hash)))))
      (local.set $nine
        (i32x4.min_s (local.get $three)
          (i32x4.min_s
            (i8x16.shuffle 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 (local.get $lastThree) (local.get $three))
            (i8x16.shuffle 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 (local.get $earlierThree) (local.get $lastThree)))))

      ;; A low hash is a key. Otherwise the window's least is, unless it was taken for being low or in the window before.
      (local.set $isLow (i32x4.lt_s (local.get $hash) (local.get $low)))
      (local.set $chosen
        (i32x4.bitmask
          (v128.or (local.get $isLow)
            (v128.not
              (v128.or
                (i32x4.lt_s (local.get $nine) (local.get $low))
                (i32x4.eq (local.get $nine)
                  (i8x16.shuffle 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 (local.get $lastNine) (local.get $nine))))))))
      (local.set $at (i32.add (local.get $at) (i32.const 4)))
      ;; The last round drops the lanes beyond the end.
      (if (i32.gt_u (local.get $at) (local.get $end))
        (then
          (local.set $chosen
            (i32.and (local.get $chosen) (i32.shr_u (i32.const 15) (i32.sub (local.get $at) (local.get $end)))))))
      (v128.store (local.get $out)
        (i8x16.swizzle
          (v128.bitselect (local.get $hash) (local.get $nine) (local.get $isLow))
          (v128.load (i32.shl (local.get $chosen) (i32.const 4)))))
      (local.set $out (i32.add (local.get $out) (i32.shl (i32.popcnt (local.get $chosen)) (i32.const 2))))

      (local.set $lastHash (local.get $hash))
      (local.set $earlierThree (local.get $lastThree))
      (local.set $lastThree (local.get $three))
      (local.set $lastNine (local.get $nine))
      (br_if $grams (i32.lt_u (local.get $at) (local.get $end))))
    (local.get $out))

  ;; Puts the keys in [at, end), of which there is one at least, into a hash table whose free slots hold -1.
  ;; Writes those that were new from `out` on, and answers where they end. `mask` is the table's size in bytes, less 4.
  (func (export "insert") (param $at i32) (param $end i32) (param $table i32) (param $mask i32) (param $out i32) (result i32)
    (local $key i32) (local $slot i32) (local $found i32)
    (loop $keys
      (local.set $key (i32.load (local.get $at)))
      (local.set $slot (i32.shl (i32.xor (local.get $key) (i32.shr_u (local.get $key) (i32.const 14))) (i32.const 2)))
      (loop $slots
        (local.set $slot (i32.and (local.get $slot) (local.get $mask)))
        (local.set $found (i32.load (i32.add (local.get $table) (local.get $slot))))
        ;; Only another key gives a positive result. No branch asks whether this one is new, because none could predict that.
        (if (i32.gt_s (i32.xor (local.get $found) (local.get $key)) (i32.const 0))
          (then
            (local.set $slot (i32.add (local.get $slot) (i32.const 4)))
            (br $slots))))
      (i32.store (i32.add (local.get $table) (local.get $slot)) (local.get $key))
      (i32.store (local.get $out) (local.get $key))
      (local.set $out (i32.add (local.get $out) (i32.and (i32.shr_s (local.get $found) (i32.const 31)) (i32.const 4))))
      (local.set $at (i32.add (local.get $at) (i32.const 4)))
      (br_if $keys (i32.lt_u (local.get $at) (local.get $end))))
    (local.get $out)))
