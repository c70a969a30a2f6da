import { vi } from 'vitest'
import { smallHeapCases } from './small-heap.cases.ts'

vi.setConfig({ testTimeout: 1_200_000 })

smallHeapCases({ heapMb: 256, answers: 100, tokens: 1_000_000, pages: 500 })
