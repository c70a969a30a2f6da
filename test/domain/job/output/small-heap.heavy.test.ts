import { vi } from 'vitest'
import { smallHeapCases } from './small-heap.cases.ts'

vi.setConfig({ testTimeout: 180_000 })

smallHeapCases({ heapMb: 80, answers: 6, tokens: 300_000, pages: 90 })
