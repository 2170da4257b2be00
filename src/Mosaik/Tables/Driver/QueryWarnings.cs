using Mosaik.Groups.Driver;
using Mosaik.Primitives;

namespace Mosaik.Tables.Driver;

/// <summary>Refuses the queries of one table or index that would disagree with LINQ, and warns once about those that may.</summary>
internal sealed class QueryWarnings(GroupsContext context, StoreId store)
{
    private bool _hasWarnedOfTime;

    public bool HasWarnedOfPrefix { get; private set; }

    public InvalidOperationException RefuseOrder(string index) => Refuse(
        $"the index {index} compares the JSON of its members, which differs from their Equals or CompareTo. Index a property of a built-in type, "
        + "such as the number of an id, or sort and filter the table's rows with LINQ");

    public InvalidOperationException RefuseLocalTime(string place) => Refuse(DescribeLocalTime(place));

    // This is only a warning, because the table may already have such rows, and they must stay writable.
    public void OnMixedUniqueTimes(string index)
    {
        if (!Interlocked.Exchange(ref _hasWarnedOfTime, true))
            TablesLog.QueryMayDisagree(context.Logger, store, DescribeLocalTime($"the unique index {index} admits two times that are equal in C#: it"));
    }

    // This is only a warning, because a correct program can ask for "ann", who has no rows, while "anna" has some.
    public void OnPartialString(string index)
    {
        HasWarnedOfPrefix = true;
        TablesLog.PrefixMatchesWholeString(context.Logger, store, index);
    }

    private static string DescribeLocalTime(string place) =>
        $"{place} converts a local DateTime to UTC, and takes an unspecified DateTime as UTC, whereas C# ignores the kind. Use UTC times or DateTimeOffset "
        + "in rows and queries";

    private InvalidOperationException Refuse(string reason) => new($"The table {store:N} cannot answer this call, because {reason}.");
}
