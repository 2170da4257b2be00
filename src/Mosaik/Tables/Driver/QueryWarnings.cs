using Mosaik.Groups.Driver;
using Mosaik.Primitives;

namespace Mosaik.Tables.Driver;

/// <summary>Reports the suspected mistakes in the queries of one table or index, each once. Strictness level 2 refuses some of them.</summary>
internal sealed class QueryWarnings(GroupsContext context, StoreId store)
{
    private bool _hasWarnedOfTime, _hasWarnedOfOrder; // a race only repeats a warning

    public bool HasWarnedOfPrefix { get; private set; }

    public static string DescribeOrder(string index) =>
        $"the index {index} compares the JSON of its members, which differs from their Equals or CompareTo. Index a property of a built-in type, "
        + "such as the number of an id, or sort and filter the table's rows with LINQ";

    public static string DescribeLocalTime(string place) =>
        $"{place} converts a local DateTime to UTC, and takes an unspecified DateTime as UTC, whereas C# ignores the kind. Use UTC times or DateTimeOffset "
        + "in rows and queries";

    public void OnLocalTime(string place) => Report(ref _hasWarnedOfTime, place, DescribeLocalTime);

    // No level refuses this write, because a released level cannot gain a check.
    public void OnMixedUniqueTimes(string index) => Warn(ref _hasWarnedOfTime, $"the unique index {index} admits two times that are equal in C#: it", DescribeLocalTime);

    public void OnWrongOrder(string index) => Report(ref _hasWarnedOfOrder, index, DescribeOrder);

    // No level refuses this query, because a correct program can ask for "ann", who has no rows, while "anna" has some.
    public void OnPartialString(string index)
    {
        HasWarnedOfPrefix = true;
        TablesLog.PrefixMatchesWholeString(context.Logger, store, index);
    }

    public InvalidOperationException Refuse(string reason) => new($"The table {store:N} cannot answer this call, because {reason}.");

    private void Report(ref bool hasWarned, string subject, Func<string, string> describe)
    {
        if (context.Policy.EnforcesLevel2)
            throw Refuse(describe(subject));
        Warn(ref hasWarned, subject, describe);
    }

    private void Warn(ref bool hasWarned, string subject, Func<string, string> describe)
    {
        if (hasWarned)
            return;
        hasWarned = true;
        var reason = describe(subject);
        TablesLog.QueryMayDisagree(context.Logger, store, reason);
    }
}
