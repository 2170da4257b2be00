using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>What a member currently does for one producer. Status reports contain the numeric values.</summary>
internal enum MemberRole
{
    /// <summary>The member has another key or filter than the current members.</summary>
    Waiting,

    /// <summary>The member has a share of the messages.</summary>
    Active,

    /// <summary>The member only finishes its running handlers.</summary>
    Leaving,

    /// <summary>The member has been removed.</summary>
    Removed,
}

/// <summary>A producer's record of one member of a shared subscription. Only <see cref="SharingCore"/> changes it.</summary>
internal sealed class SharedMember(PeerId id, SharingRule rule)
{
    public PeerId Id { get; } = id;

    public ulong Hash { get; } = Rendezvous.HashMember(id);

    public SharingRule Rule { get; } = rule;

    public MemberRole Role { get; set; }

    /// <summary>The messages that may be sent as soon as the window has room.</summary>
    public Queue<SharedEntry> Ready { get; } = new();

    /// <summary>The unfinished messages that are assigned to the member: sent, ready, or waiting for their key's previous member.</summary>
    public int Count { get; set; }

    /// <summary>The payload bytes of the messages in <see cref="Count"/>.</summary>
    public long Bytes { get; set; }

    /// <summary>The messages that have been sent and not acknowledged.</summary>
    public int SentCount { get; set; }

    /// <summary>The payload bytes of the messages in <see cref="SentCount"/>.</summary>
    public long SentBytes { get; set; }

    /// <summary>The messages that the member has acknowledged since the members last changed, which shows its share.</summary>
    public long FinishedCount { get; set; }

    /// <summary>The frame that precedes the next message, if any.</summary>
    public ProducerFrame? Notice { get; set; }

    /// <summary>Whether the only sent message is suspected of crashing members, so that no other may join it.</summary>
    public bool IsIsolating { get; set; }

    /// <summary>Whether the link's writer has found nothing to send, and must be woken.</summary>
    public bool IsIdle { get; set; }
}
