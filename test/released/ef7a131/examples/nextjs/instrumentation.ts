// #region server
export async function register() {
  if (process.env.NEXT_RUNTIME !== 'nodejs' || process.env.VERCEL) return
  const { once } = await import('./lib/shop')
  await once.work()
}
// #endregion
