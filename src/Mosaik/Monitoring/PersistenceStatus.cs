using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Monitoring;

/// <summary>A group's voter set and disk statistics, as reported by one member.</summary>
/// <param name="Voters">The last committed voter set, or empty if there is none.</param>
/// <param name="Disk">The member's disk statistics, or null if it does not persist the group.</param>
internal sealed record PersistenceStatus(IReadOnlyList<PeerId> Voters, DiskTotals? Disk)
{
    public bool Equals(PersistenceStatus? other) => other is not null && Voters.SequenceEqual(other.Voters) && Disk == other.Disk;

    public override int GetHashCode() => HashCode.Combine(Voters.Count, Disk);
}
