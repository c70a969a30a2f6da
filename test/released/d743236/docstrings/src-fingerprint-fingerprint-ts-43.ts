import { fingerprint } from 'effectively-once'
fingerprint({ order: 'o-7', amount: 4200 })

export {}
