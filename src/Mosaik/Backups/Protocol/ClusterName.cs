using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Names the cluster that uses a backup, for the setting <c>RestoreReplaces</c> (docs/protocol/continuous-backup.md#naming-the-replaced-cluster).
/// A cluster that runs with its own name in that setting takes the next name, so a copy of its settings never names it.
/// </summary>
/// <param name="OwnerId">The <see cref="BackupOwner.Id"/>.</param>
/// <param name="Number">One more than the number of objects below <see cref="RetiredPrefix"/>.</param>
internal sealed record ClusterName(UniqueId OwnerId, int Number)
{
    /// <summary>Lists one empty object for each earlier name.</summary>
    public const string RetiredPrefix = "replaced/";

    /// <summary>Whether a restore may load a group, and later continue this cluster's backup of that group.</summary>
    /// <param name="setting">The value of <c>RestoreReplaces</c>.</param>
    /// <param name="isMember">Whether the node has the cluster's id from a peer or from its disk. A configured id proves nothing.</param>
    /// <param name="hasGroup">Whether this cluster's backup contains the group.</param>
    /// <remarks>The services of a cluster are restored one after the other with the same value, which the first service retires.</remarks>
    public bool AllowsRestore(string? setting, bool isMember, bool hasGroup) =>
        Is(setting) || (isMember && (!hasGroup || (this with { Number = Number - 1 }).Is(setting)));

    public bool Is(string? text) => ToString().Equals(text, StringComparison.OrdinalIgnoreCase);

    public override string ToString() => string.Create(CultureInfo.InvariantCulture, $"{Convert.ToHexStringLower(OwnerId.AsSpan()[..4])}-{Number}");
}
