;; The inner loop of byte-probe.ts. `npm run generate` compiles this file.
(module
  (memory (export "memory") 1)

  ;; Answers the first place from `at` on that has the byte `a`, with `b` and `c` at their distances, or a place at or beyond `end`.
  ;; The bits of `fold` are set in each byte before it is compared.
  (func (export "probe")
    (param $at i32) (param $end i32) (param $fold i32) (param $a i32) (param $b i32) (param $c i32) (param $toB i32) (param $toC i32)
    (result i32)
    (local $folds v128) (local $as v128) (local $bs v128) (local $cs v128) (local $places i32)
    (local.set $folds (i8x16.splat (local.get $fold)))
    (local.set $as (i8x16.splat (local.get $a)))
    (local.set $bs (i8x16.splat (local.get $b)))
    (local.set $cs (i8x16.splat (local.get $c)))
    (loop $sixteens
      (local.set $places
        (i8x16.bitmask
          (v128.and
            (v128.and
              (i8x16.eq (v128.or (v128.load (local.get $at)) (local.get $folds)) (local.get $as))
              (i8x16.eq (v128.or (v128.load (i32.add (local.get $at) (local.get $toB))) (local.get $folds)) (local.get $bs)))
            (i8x16.eq (v128.or (v128.load (i32.add (local.get $at) (local.get $toC))) (local.get $folds)) (local.get $cs)))))
      (if (local.get $places)
        (then (return (i32.add (local.get $at) (i32.ctz (local.get $places))))))
      (local.set $at (i32.add (local.get $at) (i32.const 16)))
      (br_if $sixteens (i32.lt_u (local.get $at) (local.get $end))))
    (local.get $at)))
