export default async function Thanks({ searchParams }: { searchParams: Promise<{ order?: string }> }) {
  return <h1>Thank you for order {(await searchParams).order}</h1>
}
