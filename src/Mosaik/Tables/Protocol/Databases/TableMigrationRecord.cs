using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>The content of <see cref="CatalogTable.Migration"/> (docs/protocol/databases.md#migrations).</summary>
/// <param name="Source">Identifies the source, so that a changed declaration does not continue the copy of another source.</param>
/// <param name="ImportTime">When the record was written, in Unix milliseconds, or 0 if no row was copied.</param>
/// <param name="Progress">The text that other collections store in a register.</param>
internal sealed record TableMigrationRecord(string Source, long ImportTime, string Progress)
{
    /// <summary>The database's revision at which the table had all copied rows, or null if the copy is incomplete.</summary>
    public ulong? CopiedRevision =>
        Progress.Split(' ') is ["complete", _, _, _, var digits, ..] && ulong.TryParse(digits, CultureInfo.InvariantCulture, out var revision) ? revision : null;

    public static TableMigrationRecord? Of(CatalogTable? table) =>
        table?.GetRecord().Split(' ', 3) is [var source, var digits, var progress] && long.TryParse(digits, CultureInfo.InvariantCulture, out var time)
            ? new(source, time, progress)
            : null;

    public static string GetSource(UniqueId identity) => Convert.ToHexStringLower(identity.ToByteArray(), 0, 8);

    public string Encode() => FormattableString.Invariant($"{Source} {ImportTime} {Progress}");
}
