import { canonicalJson } from 'effectively-once'
canonicalJson({ b: 2, a: 1.0 }) // {"a":1,"b":2}

export {}
