using Mosaik.Collections;
using Mosaik.Groups.Driver;
using Mosaik.Primitives;

namespace Mosaik.Tables.Driver;

/// <summary>Refuses the calls of one table or index that would disagree with LINQ, and warns once about a query that may.</summary>
internal sealed class QueryWarnings(GroupsContext context, StoreId store)
{
    public bool HasWarnedOfPrefix { get; private set; }

    public InvalidOperationException RefuseOrder(string index) => Refuse(
        $"the index {index} compares the JSON of its members, which differs from their Equals or CompareTo. Index a property of a built-in type, "
        + "such as the number of an id, or sort and filter the table's rows with LINQ");

    public InvalidOperationException RefuseMisplaced(string index, MisplacedRow row) => Refuse(
        $"the index {index} is wrong for a row that the call involves. {row.Mismatch} The finding index-invalid-rows names such a row");

    public InvalidOperationException RefuseLocalTime(string place) => Refuse(
        $"{place} converts a local DateTime to UTC, and takes an unspecified DateTime as UTC, whereas C# ignores the kind. Use UTC times or DateTimeOffset "
        + "in rows and queries");

    // This is only a warning, because a correct program can ask for "ann", who has no rows, while "anna" has some.
    public void OnPartialString(string index)
    {
        HasWarnedOfPrefix = true;
        TablesLog.PrefixMatchesWholeString(context.Logger, store, index);
    }

    private InvalidOperationException Refuse(string reason) => new($"The table {store:N} cannot answer this call, because {reason}.");
}
