namespace Mosaik.Orleans.Protocol;

/// <summary>Records in a row which node runs the silo.</summary>
/// <remarks>
/// The node id is a suffix of the role name, which Orleans only displays. A new field would change the format of the table, whereas silos
/// of all versions preserve the role name when they update a row.
/// </remarks>
internal static class RowOwner
{
    private const string Separator = ";mosaik-node=";

    /// <summary>The id of the node, or null if the row names none.</summary>
    public static string? Of(Row row) => IndexIn(row) is >= 0 and var at ? row.RoleName?[(at + Separator.Length)..] : null;

    /// <summary>The role name as Orleans gave it. An empty name becomes null.</summary>
    public static string? RoleOf(Row row) => IndexIn(row) switch { < 0 => row.RoleName, 0 => null, var at => row.RoleName?[..at] };

    /// <summary>Adds the id of a node to a row that has none.</summary>
    public static Row With(Row row, string? owner) => owner is null ? row : row with { RoleName = row.RoleName + Separator + owner };

    private static int IndexIn(Row row) => row.RoleName?.LastIndexOf(Separator, StringComparison.Ordinal) ?? -1;
}
