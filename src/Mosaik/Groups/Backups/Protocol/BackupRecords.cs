using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Backups.Protocol;

// The bodies of a backup's metadata objects (docs/protocol/continuous-backup.md#objects). Each Decode method returns null for a malformed
// body, and ignores trailing bytes so that later releases can add fields.

/// <summary>The cluster that wrote to a destination first. No other cluster may write there.</summary>
/// <param name="Id">A random id, with which a node recognizes one backup under two URLs.</param>
/// <param name="Network">The cluster's network.</param>
/// <param name="Time">When the backup was started.</param>
/// <param name="Clusters">The ids of the cluster.</param>
internal sealed record BackupOwner(UniqueId Id, UniqueId Network, long Time, IReadOnlyList<Guid> Clusters)
{
    private const int MaxClusters = 64, GuidBytes = 16;

    public static BackupOwner? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var owner = new BackupOwner(
            reader.ReadId(), reader.ReadId(), (long)reader.ReadUInt64(BackupNames.MaxTime),
            reader.ReadList(MaxClusters, static (ref r) => r.TryReadRaw(GuidBytes, out var raw) ? new Guid(raw, bigEndian: true) : Guid.Empty, GuidBytes));
        return reader.IsValid() ? owner : null;
    }

    public bool Matches(UniqueId network, IEnumerable<Guid> clusters) => network == Network && Clusters.Intersect(clusters).Any();

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteRaw(Id.ToByteArray());
        writer.WriteRaw(Network.ToByteArray());
        writer.WriteUInt64((ulong)Time);
        writer.WriteCount(Clusters.Count);
        foreach (var cluster in Clusters)
            writer.WriteRaw(cluster.ToByteArray(bigEndian: true));
        return writer.Finish();
    }
}

/// <summary>Records which history of a group owns an epoch.</summary>
/// <param name="History">The history.</param>
/// <param name="Time">When the epoch was claimed.</param>
/// <param name="Name">The group's name.</param>
/// <param name="Label">The group's kind and types.</param>
/// <param name="AppliedRestore">The <see cref="BackupLocation.Digest"/> of the writer's <c>RestoreFrom</c> setting, or zero.</param>
internal sealed record EpochRecord(GroupHistory History, long Time, string Name, string Label, UniqueId AppliedRestore)
{
    public static EpochRecord? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var record = GroupHistory.Decode(reader.ReadBytes()) is not { } history ? null : new EpochRecord(
            history, (long)reader.ReadUInt64(BackupNames.MaxTime), reader.ReadString(body.Length), reader.ReadString(body.Length), reader.ReadId());
        return reader.IsValid() ? record : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteBytes(History.Encode());
        writer.WriteUInt64((ulong)Time);
        writer.WriteString(Name);
        writer.WriteString(Label);
        writer.WriteRaw(AppliedRestore.ToByteArray());
        return writer.Finish();
    }
}

/// <summary>Describes a snapshot. The manifest is written after all chunks, so a snapshot without a manifest does not exist.</summary>
/// <param name="Term">The term of the last entry that the snapshot includes.</param>
/// <param name="Level">The active feature level.</param>
/// <param name="IsSealed">Whether a migration has sealed the group.</param>
/// <param name="IsEntries">Whether the chunks hold the whole log, because the state machine has no snapshots.</param>
/// <param name="Layout">The schema of the serialized types in Base64, or an empty string.</param>
/// <param name="PreviousEnd">The last index that was restorable without this snapshot. A log that ends earlier is damaged.</param>
/// <param name="Chunks">The number of chunks.</param>
/// <param name="Bytes">The total size of the chunks.</param>
internal sealed record SnapshotManifest(Term Term, int Level, bool IsSealed, bool IsEntries, string Layout, ulong PreviousEnd, int Chunks = 0, long Bytes = 0)
{
    public static SnapshotManifest? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var manifest = new SnapshotManifest(
            new Term(reader.ReadUInt64(RaftWire.NumberLimit - 1)), reader.ReadByte(), reader.ReadBool(), reader.ReadBool(), reader.ReadString(body.Length),
            reader.ReadUInt64(), (int)reader.ReadUInt32(int.MaxValue), (long)reader.ReadUInt64(long.MaxValue));
        return reader.Require(manifest.Level > 0) ? manifest : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        Term.Write(ref writer);
        writer.WriteByte((byte)Level);
        writer.WriteBool(IsSealed);
        writer.WriteBool(IsEntries);
        writer.WriteString(Layout);
        writer.WriteUInt64(PreviousEnd);
        writer.WriteCount(Chunks);
        writer.WriteUInt64((ulong)Bytes);
        return writer.Finish();
    }
}
