using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Disks;

namespace Mosaik.Simulation.Persistence;

/// <summary>The host of a member. Its peer id is fixed, while its process and disk can be replaced.</summary>
internal sealed class Host(int index, RandomSource random)
{
    public int Index => index;

    public PeerId Peer { get; } = PeerId.FromRawUnchecked([(byte)(index + 1), .. new byte[PeerId.Length - 1]]);

    public FakeDisk Disk { get; set; } = new(random);

    /// <summary>Null while it is down.</summary>
    public Process? Process { get; set; }

    /// <summary>The last entry of the last batch that was flushed.</summary>
    public LogIndex OnDisk { get; set; }

    /// <summary>The host's side of the network partition. Bonds exist only within a side.</summary>
    public int Side { get; set; }

    /// <summary>Whether a scale-down has removed the host, so that no process starts on it.</summary>
    public bool IsOff { get; set; }

    /// <summary>The voter count of the next process; 0 = that of the plan.</summary>
    public int DesiredVoters { get; set; }

    /// <summary>False if its processes promise no durability, and start empty.</summary>
    public bool HasDisk { get; set; } = true;

    public string? Zone { get; set; }

    /// <summary>Whether it joins a group that others bootstrap.</summary>
    public bool OnlyJoins { get; set; }

    /// <summary>Whether the disk is a stale copy, in which case the member is allowed to terminate.</summary>
    public bool IsCopy { get; set; }

    /// <summary>Whether a bit was flipped or a file deleted on the disk, in which case the member is allowed to start empty.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>Replaces the disk with an empty one.</summary>
    public void Wipe() => (Disk, IsCopy, IsDamaged) = (new FakeDisk(random), false, false);

    /// <summary>Returns a copy of the disk's current files.</summary>
    public FakeDisk Copy()
    {
        var copy = new FakeDisk(random);
        foreach (var name in Disk.Root.ListFiles())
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
