using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections;
using Mosaik.Tables.Protocol;

namespace System.Linq;

/// <summary>
/// LINQ operators that take logarithmic time on a table, or on a range of a table or an index, also in a transaction. The compiler prefers them to the
/// operators of <see cref="Enumerable"/>, which return the same rows.
/// </summary>
public static partial class TableEnumerable
{
    // Overload resolution ignores nullability, so keys.Select(table.Find).Take(3) binds to these operators too, and must cause no warning.
#nullable disable annotations

    /// <summary>Returns the rows in reverse order.</summary>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="source">The rows.</param>
    public static IEnumerable<TableRow<TKey, TValue>> Reverse<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source)
        where TKey : notnull => Query(source, static range => range.Reverse()) ?? Enumerable.Reverse(source);

    /// <summary>Returns the rows after the first <paramref name="count"/> rows.</summary>
    /// <param name="source">The rows.</param>
    /// <param name="count">The number of rows.</param>
    /// <inheritdoc cref="Reverse" path="/typeparam"/>
    public static IEnumerable<TableRow<TKey, TValue>> Skip<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source, int count)
        where TKey : notnull => Query(source, range => range.Split(count, takesFirst: false)) ?? Enumerable.Skip(source, count);

    /// <summary>Returns the first <paramref name="count"/> rows.</summary>
    /// <param name="source">The rows.</param>
    /// <param name="count">The number of rows.</param>
    /// <inheritdoc cref="Reverse" path="/typeparam"/>
    public static IEnumerable<TableRow<TKey, TValue>> Take<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source, int count)
        where TKey : notnull => Query(source, range => range.Split(count, takesFirst: true)) ?? Enumerable.Take(source, count);

    /// <summary>Returns the number of rows.</summary>
    /// <inheritdoc cref="Reverse" path="/typeparam|/param"/>
    public static int Count<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source)
        where TKey : notnull => GetRange(source)?.Count ?? Enumerable.Count(source);

    /// <summary>Returns the last row, and throws <see cref="InvalidOperationException"/> if there is none.</summary>
    /// <inheritdoc cref="Reverse" path="/typeparam|/param"/>
    public static TableRow<TKey, TValue> Last<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source)
        where TKey : notnull => GetRange(source)?.Reverse().First() ?? Enumerable.Last(source);

    /// <summary>Returns the last row, or null if there is none.</summary>
    /// <inheritdoc cref="Reverse" path="/typeparam|/param"/>
    [return: MaybeNull]
    public static TableRow<TKey, TValue> LastOrDefault<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source)
        where TKey : notnull => GetRange(source) is { } range ? range.Reverse().FirstOrDefault() : Enumerable.LastOrDefault(source);

    /// <summary>Returns the row at an index, and throws <see cref="ArgumentOutOfRangeException"/> if there is none.</summary>
    /// <param name="source">The rows.</param>
    /// <param name="index">The zero-based index.</param>
    /// <inheritdoc cref="Reverse" path="/typeparam"/>
    public static TableRow<TKey, TValue> ElementAt<TKey, TValue>(this IEnumerable<TableRow<TKey, TValue>> source, int index)
        where TKey : notnull => index >= 0 && GetRange(source) is { } range ? Enumerable.ElementAt(range.Skip(index), 0) : Enumerable.ElementAt(source, index);

#nullable restore annotations

    private static TableSnapshot<TKey, TValue>? GetRange<TKey, TValue>(IEnumerable<TableRow<TKey, TValue>> source)
        where TKey : notnull => source switch
        {
            Table<TKey, TValue> table => table.Snapshot(),
            IIndexRows<TKey, TValue> index => index.Rows,
            DeferredRange<TKey, TValue> query => GetRange(query.Evaluate()),
            _ => source as TableSnapshot<TKey, TValue>,
        };

    private static IEnumerable<TableRow<TKey, TValue>>? Query<TKey, TValue>(
        IEnumerable<TableRow<TKey, TValue>> source, Func<TableSnapshot<TKey, TValue>, IEnumerable<TableRow<TKey, TValue>>> apply)
        where TKey : notnull => source switch
        {
            TableSnapshot<TKey, TValue> range => apply(range),
            IIndexRows<TKey, TValue> index => apply(index.Rows),
            Table<TKey, TValue> or DeferredRange<TKey, TValue> => new DeferredRange<TKey, TValue>(() => apply(GetRange(source)!)), // both have a range
            _ => null,
        };

    // A table changes, and a LINQ query must read its source each time it is enumerated.
    private sealed class DeferredRange<TKey, TValue>(Func<IEnumerable<TableRow<TKey, TValue>>> evaluate) : IEnumerable<TableRow<TKey, TValue>>
        where TKey : notnull
    {
        public IEnumerable<TableRow<TKey, TValue>> Evaluate() => evaluate();

        public IEnumerator<TableRow<TKey, TValue>> GetEnumerator() => evaluate().GetEnumerator();

        Collections.IEnumerator Collections.IEnumerable.GetEnumerator() => GetEnumerator();
    }
}
