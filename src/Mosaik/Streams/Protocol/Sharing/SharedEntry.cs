using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>An unfinished message of a shared subscription. The object belongs to its slot, and is reused with it.</summary>
internal sealed class SharedEntry(int slot)
{
    public int Slot { get; } = slot;

    /// <summary>The encoded message, to which the entry owns one reference. It is valid until the entry is removed.</summary>
    public SharedFrame Frame { get; set; } = null!; // set whenever the entry is added

    /// <summary>The number of messages that the subscription had accepted before this one.</summary>
    public long Position { get; set; }

    public ulong Key { get; set; }

    public TimeSpan AcceptedAt { get; set; }

    /// <summary>How often the message has been sent without being returned.</summary>
    public int DeliveryCount { get; set; }

    /// <summary>Whether enough members have failed with the message to suggest that it crashes them.</summary>
    public bool IsSuspect => DeliveryCount > SharingCore.IsolationDeliveries;

    /// <summary>How many members have failed while they had only this message.</summary>
    public int CrashCount { get; set; }

    /// <summary>When a member first reported that the message has failed or is unreadable.</summary>
    public TimeSpan? FailedAt { get; set; }

    /// <summary>The members that cannot read the message, or null if none has said so.</summary>
    public List<SharedMember>? UnreadableFor { get; set; }

    /// <summary>Whether the message no longer waits for a member that can read it.</summary>
    public bool IsLastChance { get; set; }

    /// <summary>The member to which the message is assigned, if any.</summary>
    public SharedMember? Member { get; set; }

    public bool IsSent { get; set; }

    public SharedEntry? Previous { get; set; }

    public SharedEntry? Next { get; set; }
}
