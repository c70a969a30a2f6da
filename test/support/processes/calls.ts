/** The side of a program that ./start.ts has started. */

export type Calls<Given> = { readonly [Name in keyof Given]: (...values: never[]) => Promise<unknown> }

/** Reports that the program is ready, and answers its parent. A call that throws ends the process. */
export function answerCalls<Given extends Calls<Given>>(calls: Given): void {
  process.on('message', ([name, ...values]: [keyof Given, ...never[]]) => {
    void calls[name](...values).then((value) => process.send?.({ value }))
  })
  process.on('disconnect', () => process.exit())
  process.send?.({})
}
