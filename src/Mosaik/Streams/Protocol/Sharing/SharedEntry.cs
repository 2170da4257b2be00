using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>An unfinished message of a shared subscription. The object belongs to its slot, and is reused with it.</summary>
internal sealed class SharedEntry(int slot)
{
    private Trouble? _trouble; // apart from the entry, so that the entries of a busy subscription take fewer cache lines

    public int Slot { get; } = slot;

    /// <summary>The encoded message, to which the entry owns one reference. It is valid until the entry is removed.</summary>
    public SharedFrame Frame { get; set; } = null!; // set whenever the entry is added

    /// <summary>The size of the payload, which spares an acknowledgement the access to the frame.</summary>
    public int Bytes { get; set; }

    /// <summary>The size in which the message was last sent. It is larger than <see cref="Bytes"/> after a conversion to JSON.</summary>
    public int SentBytes { get; set; }

    /// <summary>The number of messages that the subscription had accepted before this one.</summary>
    public long Position { get; set; }

    public ulong Key { get; set; }

    public TimeSpan AcceptedAt { get; set; }

    /// <summary>How often the message has been sent without being returned.</summary>
    public int DeliveryCount { get; set; }

    /// <summary>Whether enough members have failed with the message to suggest that it crashes them.</summary>
    public bool IsSuspect => DeliveryCount > SharingCore.IsolationDeliveries;

    /// <summary>How many members have failed while they had only this message.</summary>
    public int CrashCount { get => _trouble?.CrashCount ?? 0; set => (_trouble ??= new()).CrashCount = value; }

    /// <summary>When a member first reported that the message has failed or is unreadable.</summary>
    public TimeSpan? FailedAt { get => _trouble?.FailedAt; set => (_trouble ??= new()).FailedAt = value; }

    /// <summary>The members that cannot read the message, or null if none has said so.</summary>
    public List<SharedMember>? UnreadableFor { get => _trouble?.UnreadableFor; set => (_trouble ??= new()).UnreadableFor = value; }

    /// <summary>Whether the message no longer waits for a member that can read it.</summary>
    public bool IsLastChance { get => _trouble is { IsLastChance: true }; set => (_trouble ??= new()).IsLastChance = value; }

    /// <summary>The member to which the message is assigned, if any.</summary>
    public SharedMember? Member { get; set; }

    public bool IsSent { get; set; }

    public SharedEntry? Previous { get; set; }

    public SharedEntry? Next { get; set; }

    /// <summary>Forgets the message. A free slot must not keep a large message or a removed member alive.</summary>
    public void Clear() => (Frame, Previous, Next, Member, _trouble, IsSent) = (null!, null, null, null, null, false); // the next message sets the frame

    private sealed class Trouble
    {
        public int CrashCount { get; set; }

        public TimeSpan? FailedAt { get; set; }

        public List<SharedMember>? UnreadableFor { get; set; }

        public bool IsLastChance { get; set; }
    }
}
