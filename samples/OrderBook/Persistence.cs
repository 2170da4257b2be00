using Mosaik.Groups;
using Mosaik.Primitives;

namespace OrderBook;

/// <summary>
/// Calls that are retried after a leader failure. That is safe, because queries change nothing and
/// the book ignores duplicate orders.
/// </summary>
internal static class Persistence
{
    public static Task PlaceAsync(
        this Group<BookCommand, BookQuery, BookAnswer> group, Order order, CancellationToken cancellation) =>
        RepeatAsync(group, () => group.ExecuteAsync(new BookCommand.PlaceOrder(order), cancellation), cancellation);

    /// <summary>Queries the leader's book.</summary>
    public static async Task<BookAnswer> AskLeaderAsync(
        this Group<BookCommand, BookQuery, BookAnswer> group, BookQuery query, CancellationToken cancellation) =>
        (await RepeatAsync(group, () => group.QueryAsync(query, Consistency.Strong, cancellation), cancellation)).Result;

    /// <summary>Queries this matcher's local book.</summary>
    public static async Task<BookAnswer> AskOwnAsync(
        this Group<BookCommand, BookQuery, BookAnswer> group, BookQuery query, CancellationToken cancellation) =>
        (await group.QueryAsync(query, Consistency.Weak, cancellation)).Result;

    private static async Task<T> RepeatAsync<T>(
        Group<BookCommand, BookQuery, BookAnswer> group, Func<ValueTask<T>> call, CancellationToken cancellation)
    {
        while (true)
        {
            await group.When.Online().WaitAsync(cancellation);
            try
            {
                return await call();
            }
            catch (MosaikException failure) when (failure.IsTransient)
            {
                // The group has no leader, or the leader has failed.
            }
        }
    }
}
