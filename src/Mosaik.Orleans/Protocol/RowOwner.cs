namespace Mosaik.Orleans.Protocol;

/// <summary>Stores the id of the Mosaik node that runs a silo in the silo's membership row.</summary>
/// <remarks>
/// The node id is appended to the role name, which Orleans uses only for display. A separate field would change the table's format. The
/// role name needs no format change, and silos of all versions preserve it when they update a row.
/// </remarks>
internal static class RowOwner
{
    private const string Separator = ";mosaik-node=";

    /// <summary>Returns the node id stored in the row, or null if the row has no node id.</summary>
    public static string? GetNodeId(Row row) => IndexOfSeparator(row) is >= 0 and var index ? row.RoleName?[(index + Separator.Length)..] : null;

    /// <summary>Returns the original role name, without the node id. An empty name is returned as null.</summary>
    public static string? GetRoleName(Row row) => IndexOfSeparator(row) switch { < 0 => row.RoleName, 0 => null, var index => row.RoleName?[..index] };

    /// <summary>Appends a node id to the role name of a row that does not have a node id yet.</summary>
    public static Row WithNodeId(Row row, string? nodeId) => nodeId is null ? row : row with { RoleName = row.RoleName + Separator + nodeId };

    private static int IndexOfSeparator(Row row) => row.RoleName?.LastIndexOf(Separator, StringComparison.Ordinal) ?? -1;
}
