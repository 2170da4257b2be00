using System.Buffers.Binary;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>The object that commits a restore of all groups (docs/protocol/continuous-backup.md#committing-a-restore).</summary>
/// <param name="Time">When the restore was committed, in Unix milliseconds.</param>
/// <param name="Histories">The <see cref="GetId"/> of each history that was running then. Empty for a running cluster, and in old records.</param>
internal sealed record RestoreCommit(long Time, IReadOnlyList<ulong> Histories)
{
    public const int MaxHistories = 1024;

    /// <summary>Shortens the digest of <c>RestoreFrom</c>, or the id of a history. The restores of a running cluster have odd ids.</summary>
    public static ulong GetId(UniqueId id) => BinaryPrimitives.ReadUInt64LittleEndian(id.AsSpan()) & ~1UL;

    /// <summary>Returns null for a malformed body, and ignores trailing bytes so that later releases can add fields.</summary>
    public static RestoreCommit? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var commit = new RestoreCommit((long)reader.ReadUInt64(BackupNames.MaxTime), reader.IsAtEnd ? [] : reader.ReadList(MaxHistories, static (ref r) => r.ReadUInt64()));
        return reader.IsValid() ? commit : null;
    }

    /// <summary>Whether this object commits an epoch. Any other epoch may belong to an earlier attempt, which was lost before its commit.</summary>
    public bool Covers(EpochRecord epoch) => !epoch.MustBeListed || Histories.Count == 0 || Histories.Contains(GetId(epoch.History.Id));

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteUInt64((ulong)Time);
        if (Histories.Count > 0)
            writer.WriteCount(Histories.Count);
        foreach (var history in Histories)
            writer.WriteUInt64(history);
        return writer.ToArrayAndDispose();
    }
}
