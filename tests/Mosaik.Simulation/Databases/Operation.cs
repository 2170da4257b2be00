using Mosaik.Collections;

namespace Mosaik.Simulation.Databases;

internal enum Verb { Get, Scan, FindUnique, Query, Set, Touch, Remove, RemoveRange, Enqueue }

/// <summary>One step of a transaction. A range of a table is [Key, End), and a range of an index is [User, LastUser].</summary>
internal sealed record Operation(Verb Verb, int Table, int Key, int End, User User, User LastUser)
{
    public IndexSpec? Index { get; init; }

    public RowLifetime Lifetime { get; init; }

    public bool IsDescending { get; init; }

    public int Skipped { get; init; }

    /// <summary>The number of rows to read, or 0 to count the range.</summary>
    public int Taken { get; init; }

    /// <summary>The value that was sent, which includes the members that the old release has preserved.</summary>
    public ModelValue? Written { get; set; }

    /// <summary>Whether a range has returned a row that an earlier link of the chain has written.</summary>
    public bool HasListedPendingRow { get; set; }

    public string Page<T>(IEnumerable<T> rows, Func<IEnumerable<T>, int, IEnumerable<T>> skip, Func<IEnumerable<T>, int> count, Func<T, int> getStamp) =>
        Taken == 0 ? $"{count(rows)} rows;" : string.Join(',', skip(rows, Skipped).Select(getStamp).Take(Taken)) + ";";

    public override string ToString() => $"{Verb} {Table}/" + Verb switch
    {
        Verb.Set or Verb.Touch => $"{Key} {Written} {Lifetime.Kind}",
        Verb.FindUnique or Verb.Query => $"{Index?.Binding.Name} {Index?.GetQueryKey(User)}..{Index?.GetQueryKey(LastUser)}",
        Verb.Scan or Verb.RemoveRange => $"{Key}..{End}",
        _ => $"{Key}",
    } + (Verb is Verb.Scan or Verb.Query ? $" descending {IsDescending} skip {Skipped} take {Taken}" : "");
}
