using System.Buffers.Binary;
using Mosaik.Groups;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Journal;

/// <summary>The persistent Raft state of a member: term, vote, and a log of values.</summary>
internal sealed record MemberState(ulong Term, GroupMember? Vote, IReadOnlyList<(ulong Term, ulong Value)> Entries, int Committed)
{
    private const int EntryLength = 2 * sizeof(ulong);

    public static MemberState None { get; } = new(0, null, [], 0);

    public static MemberState Of(RestoredLog restored, ILogStore log)
    {
        List<(ulong, ulong)> entries = [];
        foreach (var piece in restored.Snapshot?.Chunks ?? [])
        {
            for (var at = 0; at < piece.Length; at += EntryLength)
                entries.Add((Number(piece.Span[at..]), Number(piece.Span[(at + sizeof(ulong))..])));
        }

        for (var index = log.Available.Start.Next; log.TryGet(index, out var entry); index = index.Next)
            entries.Add((entry.Term.Value, Number(entry.Bytes.Span)));
        return new MemberState(restored.HardState.Term.Value, restored.HardState.Vote, entries, (int)restored.HardState.CommitIndex.Value);
    }

    public static byte[] BytesOf(ulong value)
    {
        var bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, value);
        return bytes;
    }

    /// <summary>Encodes the first <paramref name="count"/> entries as a snapshot in several chunks.</summary>
    public IEnumerable<byte[]> Pieces(int count)
    {
        foreach (var chunk in Entries.Take(count).Chunk(100))
        {
            var piece = new byte[chunk.Length * EntryLength];
            for (var i = 0; i < chunk.Length; i++)
            {
                BinaryPrimitives.WriteUInt64LittleEndian(piece.AsSpan(i * EntryLength), chunk[i].Term);
                BinaryPrimitives.WriteUInt64LittleEndian(piece.AsSpan((i * EntryLength) + sizeof(ulong)), chunk[i].Value);
            }

            yield return piece;
        }
    }

    /// <summary>Ignores the commit index, which is only a hint and may lag.</summary>
    public bool Equals(MemberState? other) =>
        other is not null && Term == other.Term && Vote == other.Vote && Entries.SequenceEqual(other.Entries);

    public override int GetHashCode() => HashCode.Combine(Term, Vote, Entries.Count);

    private static ulong Number(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt64LittleEndian(bytes);
}
