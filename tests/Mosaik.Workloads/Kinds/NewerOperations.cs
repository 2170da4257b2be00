using Mosaik.Collections;

namespace Mosaik.Workloads.Kinds;

/// <summary>What a program writes for the operations that its release lacks. The compiler prefers a release's own methods.</summary>
internal static class NewerOperations
{
    public static long GetRequired(this DatabaseTransaction transaction, Table<int, long> table, int key) =>
        transaction.TryGetValue(table, key, out var value) ? value : throw new KeyNotFoundException();

    public static void Update(this DatabaseTransaction transaction, Table<int, long> table, int key, Func<long, long> update) =>
        transaction.Set(table, key, update(transaction.GetRequired(table, key)), RowLifetime.Unchanged);

    public static void Add(this DatabaseTransaction transaction, Table<long, Order> table, long key, Order value) =>
        transaction.Set(table, key, transaction.ContainsKey(table, key) ? throw new InvalidOperationException("The row exists.") : value);
}
