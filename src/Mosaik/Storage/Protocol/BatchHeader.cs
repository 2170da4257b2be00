using System.Buffers.Binary;
using System.IO.Hashing;
using System.Runtime.InteropServices;
using Mosaik.Groups;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// The header of a batch in the write-ahead log. A batch is a set of log changes that a single fsync makes durable (group commit).
/// </summary>
/// <remarks>
/// Every header contains Raft's current term and vote. They therefore need no separate file, and the batch that is written after a torn
/// write records them again.
/// </remarks>
/// <param name="Salt">The random value of the segment (log file). It prevents payload bytes from being mistaken for a batch header.</param>
/// <param name="Number">The batch number. The numbering continues across segments.</param>
/// <param name="BatchCount">How many consecutive batch numbers this batch uses. It is greater than 1 only if several batches were merged.</param>
/// <param name="BodyLength">The length of the body, which follows the header.</param>
/// <param name="Term">The current term.</param>
/// <param name="Vote">The candidate that the member voted for in that term.</param>
/// <param name="CommitIndex">An index that was known to be committed. After a restart, entries up to this index are applied immediately.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BatchHeader(
    ulong Salt, ulong Number, uint BatchCount, int BodyLength, Term Term, GroupMember? Vote, LogIndex CommitIndex)
{
    public const int Length = 104;

    private const int SaltOffset = 8, NumberOffset = 16, BodyLengthOffset = 24, BatchCountOffset = 28;
    private const int TermOffset = 32, VoteOffset = 40, CommitIndexOffset = 88;
    private const int ChecksumOffset = Length - sizeof(ulong);

    // A hasher has more than 500 bytes, which is more than a typical batch.
    [ThreadStatic]
    private static XxHash3? ReusedChecksum;

    public ulong NextNumber => Number + BatchCount;

    private static ReadOnlySpan<byte> Magic => "MOSKBAT1"u8;

    /// <summary>Returns the size of a batch on disk, including its header and padding.</summary>
    public static long GetBatchSize(long bodyBytes) => JournalBlock.RoundUp(Length + bodyBytes);

    /// <summary>Writes the header and the checksum. The body must already be in the buffer.</summary>
    public void Write(Span<byte> batch)
    {
        var checksum = WriteFields(batch[..Length]);
        checksum.Append(batch.Slice(Length, BodyLength));
        WriteChecksum(batch, checksum);
    }

    /// <summary>Stores the final checksum. The caller must have appended the body to the hash from <see cref="WriteFields"/>.</summary>
    public static void WriteChecksum(Span<byte> headerBytes, XxHash3 checksum) =>
        BinaryPrimitives.WriteUInt64LittleEndian(headerBytes[ChecksumOffset..], checksum.GetCurrentHashAsUInt64());

    /// <summary>Writes all fields but the checksum. Returns the checksum so far, to which the caller appends the body.</summary>
    /// <remarks>The checksum is valid until this thread reads or writes another header.</remarks>
    public XxHash3 WriteFields(Span<byte> headerBytes)
    {
        headerBytes.Clear();
        Magic.CopyTo(headerBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(headerBytes[SaltOffset..], Salt);
        BinaryPrimitives.WriteUInt64LittleEndian(headerBytes[NumberOffset..], Number);
        BinaryPrimitives.WriteInt32LittleEndian(headerBytes[BodyLengthOffset..], BodyLength);
        BinaryPrimitives.WriteUInt32LittleEndian(headerBytes[BatchCountOffset..], BatchCount);
        BinaryPrimitives.WriteUInt64LittleEndian(headerBytes[TermOffset..], Term.Value);
        if (Vote is { } vote)
        {
            // A member is identified by its node id and its incarnation, which changes if the node loses its state. All zeros means no vote.
            vote.PeerId.CopyTo(headerBytes[VoteOffset..]);
            vote.Incarnation.CopyTo(headerBytes[(VoteOffset + Primitives.PeerId.Length)..]);
        }

        BinaryPrimitives.WriteUInt64LittleEndian(headerBytes[CommitIndexOffset..], CommitIndex.Value);
        return StartChecksum(headerBytes);
    }

    /// <summary>Reads a header. Returns false unless the bytes start with a complete batch that has this salt and a valid checksum.</summary>
    public static bool TryRead(ReadOnlySpan<byte> bytes, ulong salt, out BatchHeader header)
    {
        header = default;
        if (!StartsWithHeader(bytes, salt))
            return false;
        var length = BinaryPrimitives.ReadInt32LittleEndian(bytes[BodyLengthOffset..]);
        if (length < 0 || length > bytes.Length - Length
            || BinaryPrimitives.ReadUInt64LittleEndian(bytes[ChecksumOffset..]) != ComputeChecksum(bytes, length))
            return false;
        header = new BatchHeader(
            salt,
            BinaryPrimitives.ReadUInt64LittleEndian(bytes[NumberOffset..]),
            BinaryPrimitives.ReadUInt32LittleEndian(bytes[BatchCountOffset..]),
            length,
            new Term(BinaryPrimitives.ReadUInt64LittleEndian(bytes[TermOffset..])),
            ReadVote(bytes.Slice(VoteOffset, GroupMember.Length)),
            new LogIndex(BinaryPrimitives.ReadUInt64LittleEndian(bytes[CommitIndexOffset..])));
        return header.BatchCount > 0;
    }

    /// <summary>Whether the bytes start with a header that has this salt and number, but end before the batch's body is complete.</summary>
    public static bool IsTruncated(ReadOnlySpan<byte> bytes, ulong salt, ulong number) =>
        StartsWithHeader(bytes, salt)
        && BinaryPrimitives.ReadUInt64LittleEndian(bytes[NumberOffset..]) == number
        && BinaryPrimitives.ReadInt32LittleEndian(bytes[BodyLengthOffset..]) > bytes.Length - Length;

    private static bool StartsWithHeader(ReadOnlySpan<byte> bytes, ulong salt) =>
        bytes.Length >= Length && bytes.StartsWith(Magic) && BinaryPrimitives.ReadUInt64LittleEndian(bytes[SaltOffset..]) == salt;

    private static GroupMember? ReadVote(ReadOnlySpan<byte> bytes) => bytes.ContainsAnyExcept((byte)0) ? GroupMember.FromRaw(bytes) : null;

    private static XxHash3 StartChecksum(ReadOnlySpan<byte> headerBytes)
    {
        var checksum = ReusedChecksum ??= new XxHash3();
        checksum.Reset();
        checksum.Append(headerBytes[..ChecksumOffset]);
        return checksum;
    }

    private static ulong ComputeChecksum(ReadOnlySpan<byte> batch, int bodyLength)
    {
        var checksum = StartChecksum(batch);
        checksum.Append(batch.Slice(Length, bodyLength));
        return checksum.GetCurrentHashAsUInt64();
    }
}
