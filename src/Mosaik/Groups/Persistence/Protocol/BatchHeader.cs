using System.Buffers.Binary;
using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Mosaik.Groups.Persistence.Protocol;

/// <summary>The head of a batch, which is what one flush makes durable.</summary>
/// <remarks>Every batch tells term and vote: they need no file of their own, and one that follows a torn one has them.</remarks>
/// <param name="Salt">That of the segment.</param>
/// <param name="Number">Of the first batch that it stands for; they count on across segments.</param>
/// <param name="Covers">How many it stands for: more than 1 where several were joined.</param>
/// <param name="BodyLength">Bytes behind the head.</param>
/// <param name="Term">The current term.</param>
/// <param name="Vote">Who was voted for in it.</param>
/// <param name="Committed">An index that was known to be committed: a restart applies up to there at once.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BatchHeader(
    ulong Salt, ulong Number, uint Covers, int BodyLength, Term Term, GroupMember? Vote, LogIndex Committed)
{
    /// <summary>Bytes before the body.</summary>
    public const int Length = 104;

    private const int SumAt = Length - sizeof(ulong);

    /// <summary>The number of the batch after it.</summary>
    public ulong Next => Number + Covers;

    private static ReadOnlySpan<byte> Magic => "MOSKBAT1"u8;

    /// <summary>The bytes that a batch with such a body occupies in a segment.</summary>
    public static long SizeOfBatch(long bodyBytes) => JournalBlock.RoundUp(Length + bodyBytes);

    /// <summary>Writes the head in front of a body that is in place already.</summary>
    public void Write(Span<byte> batch)
    {
        var head = batch[..Length];
        head.Clear();
        Magic.CopyTo(head);
        BinaryPrimitives.WriteUInt64LittleEndian(head[8..], Salt);
        BinaryPrimitives.WriteUInt64LittleEndian(head[16..], Number);
        BinaryPrimitives.WriteInt32LittleEndian(head[24..], BodyLength);
        BinaryPrimitives.WriteUInt32LittleEndian(head[28..], Covers);
        BinaryPrimitives.WriteUInt64LittleEndian(head[32..], Term.Value);
        if (Vote is { } vote)
        {
            vote.PeerId.CopyTo(head[40..]);
            vote.Incarnation.CopyTo(head[(40 + Primitives.PeerId.Length)..]);
        }

        BinaryPrimitives.WriteUInt64LittleEndian(head[88..], Committed.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(head[SumAt..], SumOf(batch, BodyLength));
    }

    /// <summary>Reads a batch that begins here; false when there is none of this segment, or not the whole of it.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, ulong salt, out BatchHeader header)
    {
        header = default;
        if (bytes.Length < Length || !bytes.StartsWith(Magic) || BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]) != salt)
            return false;
        var length = BinaryPrimitives.ReadInt32LittleEndian(bytes[24..]);
        if (length < 0 || length > bytes.Length - Length
            || BinaryPrimitives.ReadUInt64LittleEndian(bytes[SumAt..]) != SumOf(bytes, length))
            return false;
        header = new BatchHeader(
            salt,
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]),
            BinaryPrimitives.ReadUInt32LittleEndian(bytes[28..]),
            length,
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(bytes[32..])),
            ReadVote(bytes.Slice(40, GroupMember.Length)),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(bytes[88..])));
        return header.Covers > 0;
    }

    /// <summary>Whether a batch of this segment with this number starts here and extends past the end of the bytes.</summary>
    public static bool Overruns(ReadOnlySpan<byte> bytes, ulong salt, ulong number) =>
        bytes.Length >= Length && bytes.StartsWith(Magic) && BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]) == salt
        && BinaryPrimitives.ReadUInt64LittleEndian(bytes[16..]) == number
        && BinaryPrimitives.ReadInt32LittleEndian(bytes[24..]) > bytes.Length - Length;

    private static GroupMember? ReadVote(ReadOnlySpan<byte> bytes) => bytes.ContainsAnyExcept((byte)0)
        ? new GroupMember(
            Primitives.PeerId.FromRawUnchecked(bytes[..Primitives.PeerId.Length]),
            Incarnation.FromRaw(bytes[Primitives.PeerId.Length..]))
        : null;

    private static ulong SumOf(ReadOnlySpan<byte> batch, int bodyLength)
    {
        var sum = new XxHash3();
        sum.Append(batch[..SumAt]);
        sum.Append(batch.Slice(Length, bodyLength));
        return sum.GetCurrentHashAsUInt64();
    }
}
