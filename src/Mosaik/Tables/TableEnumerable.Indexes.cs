using Mosaik.Collections;

namespace System.Linq;

// The prefix queries of indexes are extension methods, so that the compiler can check a prefix against the leading members of the index key.
public static partial class TableEnumerable
{
    // An index on a nullable string must cause no warning.
#nullable disable annotations

    /// <summary>Returns the rows whose indexed string starts with a prefix of at most 512 bytes, in index order.</summary>
    public static IndexSnapshot<string, TKey, TValue> StartingWith<TKey, TValue>(
        this IndexSnapshot<string, TKey, TValue> source, string prefix)
        where TKey : notnull => source.StartingWithText(prefix);

    /// <summary>Returns the rows of this node's replica whose indexed string starts with a prefix of at most 512 bytes, in index order.</summary>
    public static IndexSnapshot<string, TKey, TValue> StartingWith<TKey, TValue>(
        this TableIndex<string, TKey, TValue> index, string prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose indexed string starts with a prefix of at most 512 bytes, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<string, TKey, TValue> StartingWith<TKey, TValue>(
        this IDatabaseReader reader, TableIndex<string, TKey, TValue> index, string prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);

    /// <summary>Returns the rows whose first indexed member equals the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2), TKey, TValue> StartingWith<T1, T2, TKey, TValue>(
        this IndexSnapshot<(T1, T2), TKey, TValue> source, T1 prefix)
        where TKey : notnull => source.WithLeadingMembers(prefix, count: 1);

    /// <summary>Returns the rows of this node's replica whose first indexed member equals the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2), TKey, TValue> StartingWith<T1, T2, TKey, TValue>(
        this TableIndex<(T1, T2), TKey, TValue> index, T1 prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose first indexed member equals the prefix, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<(T1, T2), TKey, TValue> StartingWith<T1, T2, TKey, TValue>(
        this IDatabaseReader reader, TableIndex<(T1, T2), TKey, TValue> index, T1 prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);

    /// <summary>Returns the rows whose first indexed member equals the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3), TKey, TValue> StartingWith<T1, T2, T3, TKey, TValue>(
        this IndexSnapshot<(T1, T2, T3), TKey, TValue> source, T1 prefix)
        where TKey : notnull => source.WithLeadingMembers(prefix, count: 1);

    /// <summary>Returns the rows of this node's replica whose first indexed member equals the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3), TKey, TValue> StartingWith<T1, T2, T3, TKey, TValue>(
        this TableIndex<(T1, T2, T3), TKey, TValue> index, T1 prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose first indexed member equals the prefix, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<(T1, T2, T3), TKey, TValue> StartingWith<T1, T2, T3, TKey, TValue>(
        this IDatabaseReader reader, TableIndex<(T1, T2, T3), TKey, TValue> index, T1 prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);

    /// <summary>Returns the rows whose first two indexed members equal the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3), TKey, TValue> StartingWith<T1, T2, T3, TKey, TValue>(
        this IndexSnapshot<(T1, T2, T3), TKey, TValue> source, (T1, T2) prefix)
        where TKey : notnull => source.WithLeadingMembers(prefix, count: 2);

    /// <summary>Returns the rows of this node's replica whose first two indexed members equal the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3), TKey, TValue> StartingWith<T1, T2, T3, TKey, TValue>(
        this TableIndex<(T1, T2, T3), TKey, TValue> index, (T1, T2) prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose first two indexed members equal the prefix, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<(T1, T2, T3), TKey, TValue> StartingWith<T1, T2, T3, TKey, TValue>(
        this IDatabaseReader reader, TableIndex<(T1, T2, T3), TKey, TValue> index, (T1, T2) prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);

    /// <summary>Returns the rows whose first indexed member equals the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> source, T1 prefix)
        where TKey : notnull => source.WithLeadingMembers(prefix, count: 1);

    /// <summary>Returns the rows of this node's replica whose first indexed member equals the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this TableIndex<(T1, T2, T3, T4), TKey, TValue> index, T1 prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose first indexed member equals the prefix, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this IDatabaseReader reader, TableIndex<(T1, T2, T3, T4), TKey, TValue> index, T1 prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);

    /// <summary>Returns the rows whose first two indexed members equal the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> source, (T1, T2) prefix)
        where TKey : notnull => source.WithLeadingMembers(prefix, count: 2);

    /// <summary>Returns the rows of this node's replica whose first two indexed members equal the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this TableIndex<(T1, T2, T3, T4), TKey, TValue> index, (T1, T2) prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose first two indexed members equal the prefix, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this IDatabaseReader reader, TableIndex<(T1, T2, T3, T4), TKey, TValue> index, (T1, T2) prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);

    /// <summary>Returns the rows whose first three indexed members equal the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> source, (T1, T2, T3) prefix)
        where TKey : notnull => source.WithLeadingMembers(prefix, count: 3);

    /// <summary>Returns the rows of this node's replica whose first three indexed members equal the prefix, in index order.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this TableIndex<(T1, T2, T3, T4), TKey, TValue> index, (T1, T2, T3) prefix)
        where TKey : notnull => index.Snapshot().StartingWith(prefix);

    /// <summary>Returns the rows whose first three indexed members equal the prefix, in index order. A limit keeps only the first or the last rows.</summary>
    public static IndexSnapshot<(T1, T2, T3, T4), TKey, TValue> StartingWith<T1, T2, T3, T4, TKey, TValue>(
        this IDatabaseReader reader, TableIndex<(T1, T2, T3, T4), TKey, TValue> index, (T1, T2, T3) prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => reader.Of(index).StartingWith(prefix).Limit(limit, fromEnd);
}
