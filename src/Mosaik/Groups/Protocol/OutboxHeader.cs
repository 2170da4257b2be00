using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The last header of a command from a member whose state machine enqueues jobs (docs/protocol/outbox.md#state-machines). Only such a command
/// creates jobs, so a release that adds an outbox does not publish the earlier commands when it replays them.
/// </summary>
internal readonly ref struct OutboxHeader
{
    /// <summary>The feature level of an outbox without queues. Each queue adds one, so a command waits until all members can create its jobs.</summary>
    public const int BaseLevel = 3;

    public const int MaxQueues = 16;

    private const int MaxFieldBytes = 4096;
    private const byte CommandKind = 0, AcknowledgementKind = 1;

    /// <summary>The names of the sender's queues with a line feed after each, and the sender's trace context, all in UTF-8.</summary>
    public readonly ReadOnlySpan<byte> Queues, TraceParent, TraceState;

    /// <summary>The application's command, or the acknowledgement.</summary>
    public readonly ReadOnlySpan<byte> Payload;

    /// <summary>A random number, which distinguishes the command from one that a restore has discarded at the same log index.</summary>
    public readonly ulong Nonce;

    /// <summary>Whether the entry has the header, and whether it is the library's own command that deletes forwarded jobs.</summary>
    public readonly bool IsPresent, IsAcknowledgement;

    /// <summary>Parses a command after its timestamp and its deduplication id. A command without the header is its own payload.</summary>
    public OutboxHeader(ReadOnlySpan<byte> command)
    {
        Payload = command;
        if (!command.StartsWith(Marker))
            return;
        var reader = new PostcardReader(command[Marker.Length..]);
        IsAcknowledgement = reader.TryReadByte(out var kind) && kind == AcknowledgementKind;
        IsPresent = IsAcknowledgement || (kind == CommandKind && reader.TryReadUInt64(out Nonce) && reader.TryReadBytes(MaxFieldBytes, out Queues)
            && Queues.Count((byte)'\n') <= MaxQueues && reader.TryReadBytes(MaxFieldBytes, out TraceParent) && reader.TryReadBytes(MaxFieldBytes, out TraceState));
        if (IsPresent)
            Payload = reader.Unread;
    }

    /// <summary>Starts the header and each snapshot chunk of the outbox. These bytes alone are the query of a read barrier.</summary>
    public static ReadOnlySpan<byte> Marker => [0xff, 0xfe, (byte)'o', (byte)'u', (byte)'t', (byte)'b', (byte)'o', (byte)'x'];

    public static ReadOnlySpan<byte> AcknowledgementPrefix => (byte[])[.. Marker, AcknowledgementKind];

    public int RequiredLevel => IsPresent ? BaseLevel + Queues.Count((byte)'\n') : 1;

    /// <summary>Finds the header in a command of a group whose options, and therefore whose other headers, are unknown.</summary>
    public static OutboxHeader Find(ReadOnlySpan<byte> entry) => new(entry[Math.Max(0, entry.IndexOf(Marker))..]);

    public static byte[] Encode(ulong nonce, string queues, string? traceParent, string? traceState)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteRaw(Marker);
        writer.WriteByte(CommandKind);
        writer.WriteUInt64(nonce);
        writer.WriteString(queues);
        writer.WriteString(traceParent);
        writer.WriteString(traceState);
        return writer.ToArrayAndDispose();
    }
}
