using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>Who keeps a group, as one member sees it, and how that member does.</summary>
/// <param name="Voters">The last committed roster; empty where there is none.</param>
/// <param name="Disk">Null = it has no folder.</param>
internal sealed record KeepingFigures(IReadOnlyList<PeerId> Voters, DiskTotals? Disk)
{
    public bool Equals(KeepingFigures? other) => other is not null && Voters.SequenceEqual(other.Voters) && Disk == other.Disk;

    public override int GetHashCode() => HashCode.Combine(Voters.Count, Disk);
}
