using System.Runtime.InteropServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Messages;

/// <summary>
/// The optional type-length-value fields (TLVs) at the end of a Raft message. They are read only if the peer supports the .NET extensions.
/// Unknown types are skipped. A truncated field, a repeated type or a malformed value makes the whole message invalid.
/// </summary>
/// <param name="Lineage">The id of the bootstrap that started the sender's log. It distinguishes logs that were created independently.</param>
/// <param name="Round">The leader's ReadIndex round.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct MessageTail(UniqueId? Lineage, ulong? Round)
{
    private const ulong LineageType = 0x10;
    private const ulong RoundType = 0x11;
    private const ulong SuccessorType = 0x14;
    private const ulong SideType = 0x16;
    private const ulong TermType = 0x18;
    private const ulong QuiescenceType = 0x1a;
    private const ulong SnapshotBytesType = 0x24;
    private const ulong OptionalResponseType = 0x26;
    private const ulong MergeRangesType = 0x2c;
    private const ulong LargeLogType = 0x3c;

    private const int FieldCount = 10, NumberFieldCount = 3, TypeAndLengthBytes = 2, MaxVarintBytes = 10;

    /// <summary>An upper bound for the bytes that <see cref="Write"/> writes.</summary>
    public const int MaxLength = (FieldCount * TypeAndLengthBytes) + (NumberFieldCount * MaxVarintBytes) + UniqueId.Length + PeerId.Length
        + PartitionSide.MaxLength + PartitionSide.MaxMergeRangesLength - 2; // PartitionSide counts its own length bytes

    /// <summary>The target of a leadership transfer.</summary>
    public PeerId? Successor { get; init; }

    /// <summary>Describes the sender's side of a healing network partition. Only messages without log entries include it.</summary>
    public PartitionSide? Side { get; init; }

    /// <summary>
    /// The term in which a command or query was forwarded. A leader in any other term ignores the command, and does not count the query as
    /// a confirmation of its leadership.
    /// </summary>
    public Term? Term { get; init; }

    /// <summary>Whether the leader pauses its heartbeats after this one, because the group is idle.</summary>
    public bool BeginsQuiescence { get; init; }

    /// <summary>In the response of a member that is catching up, the number of snapshot bytes that it has received.</summary>
    public ulong? SnapshotBytes { get; init; }

    /// <summary>Whether the leader needs a response only if the follower's durable index or vote has changed.</summary>
    public bool IsResponseOptional { get; init; }

    /// <summary>Whether the leader advises a member with an empty log to copy a snapshot from another member instead.</summary>
    public bool IsLogLarge { get; init; }

    public void Write(ref PostcardWriter writer)
    {
        if (Lineage is { } lineage)
            writer.WriteTlv(LineageType, lineage.AsSpan());

        if (Round is { } round)
            WriteNumber(ref writer, RoundType, round);

        if (Successor is { } successor)
            writer.WriteTlv(SuccessorType, successor.AsSpan());

        if (Side is { } side)
        {
            writer.WriteUInt64(SideType);
            side.Write(ref writer);
        }

        if (Term is { } term)
            WriteNumber(ref writer, TermType, term.Value);

        if (BeginsQuiescence)
            writer.WriteTlv(QuiescenceType, []);

        if (SnapshotBytes is { } snapshotBytes)
            WriteNumber(ref writer, SnapshotBytesType, snapshotBytes);

        if (IsResponseOptional)
            writer.WriteTlv(OptionalResponseType, []);

        if (Side is { MergeRanges: not null })
        {
            writer.WriteUInt64(MergeRangesType);
            Side.WriteMergeRanges(ref writer);
        }

        if (IsLogLarge)
            writer.WriteTlv(LargeLogType, []);
    }

    public static bool TryRead(scoped ref PostcardReader reader, bool supportsExtensions, out MessageTail tail)
    {
        tail = default;
        if (!supportsExtensions)
            return true;
        ulong? previousType = null;
        ulong seenTypes = 0; // one bit per type below 64; a higher (unknown) type is compared only with the previous type
        while (!reader.IsAtEnd)
        {
            if (!reader.TryReadUInt64(out var type) || !reader.TryReadBytes(out var value))
                return false;
            var isDuplicate = type < 64 ? (seenTypes & (1UL << (int)type)) != 0 : type == previousType;
            if (isDuplicate || !tail.TryReadField(type, value, out tail))
                return reader.Fail(PostcardError.NotCanonical);
            seenTypes |= type < 64 ? 1UL << (int)type : 0;
            previousType = type;
        }

        return true;
    }

    private static void WriteNumber(ref PostcardWriter writer, ulong type, ulong number)
    {
        Span<byte> buffer = stackalloc byte[MaxVarintBytes];
        var value = new PostcardWriter(buffer);
        value.WriteUInt64(number);
        writer.WriteTlv(type, value.Written);
    }

    private bool TryReadField(ulong type, ReadOnlySpan<byte> value, out MessageTail tail)
    {
        var reader = new PostcardReader(value);
        tail = type switch
        {
            LineageType => this with { Lineage = reader.ReadId() },
            RoundType => this with { Round = reader.ReadUInt64() },
            TermType => this with { Term = new Term(reader.ReadUInt64()) },
            SnapshotBytesType => this with { SnapshotBytes = reader.ReadUInt64() },
            SuccessorType => this with { Successor = reader.ReadPeerUnchecked() },
            SideType => this with { Side = PartitionSide.Read(value) },
            MergeRangesType when Side is { } side => this with { Side = side with { MergeRanges = PartitionSide.ReadMergeRanges(value) } },
            QuiescenceType => this with { BeginsQuiescence = true },
            OptionalResponseType => this with { IsResponseOptional = true },
            LargeLogType => this with { IsLogLarge = true },
            _ => this,
        };
        return type switch
        {
            LineageType or RoundType or TermType or SnapshotBytesType or SuccessorType => reader.IsValid() && reader.IsAtEnd,
            SideType => tail.Side is not null,
            MergeRangesType => tail.Side is not { MergeRanges: null },
            _ => true,
        };
    }
}
