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

    /// <summary>Whether the member is newer than release 0.3, so that it reports failures and can be recalled.</summary>
    public bool SendsReports { get; } = rule.Request.Version > 0;

    /// <summary>Converts the binary messages, if the member cannot read them.</summary>
    public BinaryCodec? JsonConverter { get; init; }

    public MemberRole Role { get; set; }

    /// <summary>Whether the member is active, but has returned its share for a while.</summary>
    public bool IsResting { get; set; }

    /// <summary>Whether the member gets new messages.</summary>
    public bool IsServing => Role == MemberRole.Active && !IsResting;

    /// <summary>The free part of the member's window.</summary>
    public int Room => Rule.Request.Window - Count;

    /// <summary>The unacknowledged bytes at which the member gets no further message.</summary>
    public long WindowBytes { get; set; } = rule.Request.Version > 0 ? SharingWire.InitialWindowBytes : SharingWire.WindowBytes;

    public MemberHealth Health { get; set; }

    public TimeSpan HealthChangedAt { get; set; }

    /// <summary>When the member last finished or skipped a message, or else when it was first checked.</summary>
    public TimeSpan? AcknowledgedAt { get; set; }

    public TimeSpan? SucceededAt { get; set; }

    /// <summary>The length of the latest rest, or zero if the member has succeeded since.</summary>
    public TimeSpan RestTime { get; set; }

    public TimeSpan RestsUntil { get; set; }

    /// <summary>Whether the member has messages of keys that may now belong to a new member.</summary>
    public bool HasLostKeys { get; set; }

    /// <summary>Whether the member has yet to answer a recall. It gets no message meanwhile, because that could overtake a returned one.</summary>
    public bool IsRecalled { get; set; }

    public TimeSpan? RecalledAt { get; set; }

    /// <summary>Whether one more message may be accepted although the member is full.</summary>
    public bool MayExceedBuffer { get; set; }

    /// <summary>Whether one more message may be sent although the window is full.</summary>
    public bool MayExceedWindow { get; set; }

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

    /// <summary>The greeting or recall that must be sent, if any.</summary>
    public ProducerFrame? Request { get; set; } = rule.Request.Version > 0 ? ProducerFrame.AcceptsReports : null;

    /// <summary>A message that is suspected of crashing members is sent only while fewer messages than this are unacknowledged.</summary>
    public int SuspectWindow { get; set; } = 1;

    /// <summary>Whether the only sent message is suspected of crashing members, so that no other may join it.</summary>
    public bool IsIsolating { get; set; }

    /// <summary>Whether the link's writer has found nothing to send, and must be woken.</summary>
    public bool IsIdle { get; set; }

    /// <summary>Records that an attempt of a message has ended without a crash. The window doubles, so that innocent messages pass quickly.</summary>
    public void OnSurvived(SharedEntry entry)
    {
        if (entry.IsSuspect)
            (SuspectWindow, IsIsolating) = ((int)Math.Min(2L * SuspectWindow, int.MaxValue), false);
    }
}
