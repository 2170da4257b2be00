using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Disks;

namespace Mosaik.Simulation.Keeping;

/// <summary>Where a member runs: its name stays, processes and disks come and go.</summary>
internal sealed class Place(int index, RandomSource random)
{
    public int Index => index;

    public PeerId Peer { get; } = PeerId.FromRawUnchecked([(byte)(index + 1), .. new byte[PeerId.Length - 1]]);

    public FakeDisk Disk { get; set; } = new(random);

    /// <summary>Null while it is down.</summary>
    public Process? Process { get; set; }

    /// <summary>The last entry of the last batch that was flushed.</summary>
    public LogIndex OnDisk { get; set; }

    /// <summary>Bonds exist between places of one side only.</summary>
    public int Side { get; set; }

    /// <summary>Whether it is scaled away: no process starts here.</summary>
    public bool IsOff { get; set; }

    /// <summary>The voter count of the next process; 0 = that of the plan.</summary>
    public int DesiredVoters { get; set; }

    /// <summary>False if its processes promise no durability, and start empty.</summary>
    public bool HasDisk { get; set; } = true;

    public string? Zone { get; set; }

    /// <summary>Whether it joins a group that others bootstrap.</summary>
    public bool OnlyJoins { get; set; }

    /// <summary>Why it may end: its disk is an old copy.</summary>
    public bool IsCopy { get; set; }

    /// <summary>Why it may begin anew: a bit on its disk was flipped, or a file deleted.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>The disk is gone, and an empty one is there.</summary>
    public void Wipe() => (Disk, IsCopy, IsDamaged) = (new FakeDisk(random), false, false);

    /// <summary>A disk with what this one has now.</summary>
    public FakeDisk Copy()
    {
        var copy = new FakeDisk(random);
        foreach (var name in Disk.Root.List())
        {
            using var from = Disk.Root.OpenFile(name);
            using var to = copy.Root.CreateFile(name);
            var bytes = new byte[from.Length];
            from.Read(0, bytes);
            to.Write(0, bytes);
            to.Flush();
        }

        copy.Root.FlushDirectory();
        return copy;
    }

    public override string ToString() => $"n{index} side {Side} {Process?.ToString() ?? "down"}";
}
