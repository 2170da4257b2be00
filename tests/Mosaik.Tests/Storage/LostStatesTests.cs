using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;

namespace Mosaik.Tests.Storage;

/// <summary>The copies of journals whose writes were rolled back.</summary>
public sealed class LostStatesTests
{
    private const string Segment = "0000000000000001.log";

    [Fact]
    public void Small_rollbacks_do_not_evict_a_large_one_and_incomplete_copies_are_deleted()
    {
        var disk = new FakeDisk(new SimulationRandom(1)).Root;
        TextFile.WriteText(disk, Segment, "entries");
        TextFile.WriteText(disk, GroupFile.FileName, "metadata");
        TextFile.WriteText(disk, Segment + ".lost-1-1-1", "interrupted");
        string? SetAside(ulong count) => LostStates.SetAside(disk, new LostEntries(new LogCursor(new Term(7), new LogIndex(1000)), count));

        Assert.Equal(
            [".lost-7-1000-900", ".lost-7-1000-2", ".lost-7-1000-2+", null, ".lost-7-1000-30", ".lost-7-1000-4"],
            new ulong[] { 900, 2, 2, 1, 30, 4 }.Select(SetAside).ToArray().AsEnumerable());

        string[] suffixes = ["", ".lost-7-1000-30", ".lost-7-1000-4", ".lost-7-1000-900"];
        Assert.Equal([.. suffixes.Select(static suffix => Segment + suffix), .. suffixes.Select(static suffix => GroupFile.FileName + suffix)], disk.ListFiles());
        Assert.All(suffixes, suffix => Assert.Equal("entries", TextFile.ReadText(disk, Segment + suffix)));
    }
}
