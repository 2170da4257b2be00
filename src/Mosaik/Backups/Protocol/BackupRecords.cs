using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

// The bodies of a backup's metadata objects (docs/protocol/continuous-backup.md#objects). Each Decode method returns null for a malformed
// body, and ignores trailing bytes so that later releases can add fields.

/// <summary>The cluster that wrote to a destination first. No other cluster may write there.</summary>
/// <param name="Id">A random id, with which a node recognizes one backup under two URLs.</param>
/// <param name="Network">The cluster's network.</param>
/// <param name="CreatedAt">When the backup was started, in Unix milliseconds.</param>
/// <param name="ClusterIds">
/// The cluster's ids, of which a writer must have at least one. There are several if different leaders each created an id at the same time.
/// </param>
internal sealed record BackupOwner(UniqueId Id, UniqueId Network, long CreatedAt, IReadOnlyList<Guid> ClusterIds)
{
    private const int MaxClusterIds = 64, GuidBytes = 16;

    /// <summary>The <see cref="BackupLocation.Digest"/> of the restore from another store that has started this backup, or null.</summary>
    public UniqueId? RestoreDigest { get; init; }

    public static BackupOwner? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var owner = new BackupOwner(
            reader.ReadId(), reader.ReadId(), (long)reader.ReadUInt64(BackupNames.MaxTime),
            reader.ReadList(MaxClusterIds, static (ref r) => r.TryReadRaw(GuidBytes, out var raw) ? new Guid(raw, bigEndian: true) : Guid.Empty, GuidBytes))
        {
            RestoreDigest = reader.IsAtEnd ? default(UniqueId?) : reader.ReadId(),
        };
        return reader.IsValid() ? owner : null;
    }

    public bool Matches(UniqueId network, IEnumerable<Guid> clusterIds) => network == Network && ClusterIds.Intersect(clusterIds).Any();

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteRaw(Id.ToByteArray());
        writer.WriteRaw(Network.ToByteArray());
        writer.WriteUInt64((ulong)CreatedAt);
        writer.WriteCount(ClusterIds.Count);
        foreach (var cluster in ClusterIds)
            writer.WriteRaw(cluster.ToByteArray(bigEndian: true));
        writer.WriteRaw(RestoreDigest?.ToByteArray());
        return writer.ToArrayAndDispose();
    }
}

/// <summary>
/// Describes an epoch: the section of a group's backup that holds one Raft log. A bootstrap, restore or recovery starts a new log.
/// </summary>
/// <param name="History">Identifies the Raft log.</param>
/// <param name="CreatedAt">When the epoch was claimed, in Unix milliseconds.</param>
/// <param name="Name">The group's name.</param>
/// <param name="Label">The group's kind and types.</param>
/// <param name="AppliedRestoreDigest">
/// The <see cref="BackupLocation.Digest"/> of the writer's <c>RestoreFrom</c> setting, or zero. It prevents the same restore from being repeated.
/// </param>
/// <param name="FencesPredecessors">Whether the replaced histories must stop serving. Old records lack the field.</param>
internal sealed record EpochRecord(GroupHistory History, long CreatedAt, string Name, string Label, UniqueId AppliedRestoreDigest, bool FencesPredecessors = true)
{
    /// <summary>Whether the restore counts as applied only once its <see cref="RestoreCommit"/> exists. Old records lack the field.</summary>
    public bool AwaitsCommit { get; init; }

    /// <summary>Whether that commit counts only if it lists this history, or if the history has its own. Old records lack the field.</summary>
    public bool MustBeListed { get; init; }

    public static EpochRecord? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var record = GroupHistory.Decode(reader.ReadBytes()) is not { } history ? null : new EpochRecord(
            history, (long)reader.ReadUInt64(BackupNames.MaxTime), reader.ReadString(body.Length), reader.ReadString(body.Length), reader.ReadId(),
            FencesPredecessors: !reader.IsAtEnd && reader.ReadBool())
        {
            AwaitsCommit = !reader.IsAtEnd && reader.ReadBool(),
            MustBeListed = !reader.IsAtEnd && reader.ReadBool(),
        };
        return reader.IsValid() ? record : null;
    }

    /// <summary>Whether the label is the class of an application's state machine, with or without a format in parentheses.</summary>
    public bool IsApplicationGroup => Label.Split(' ') is [_] or [_, ['(', ..], ..];

    public bool IsOfType(string type) => Label.StartsWith($"{type} ", StringComparison.Ordinal);

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteBytes(History.Encode());
        writer.WriteUInt64((ulong)CreatedAt);
        writer.WriteString(Name);
        writer.WriteString(Label);
        writer.WriteRaw(AppliedRestoreDigest.ToByteArray());
        writer.WriteBool(FencesPredecessors);
        if (AwaitsCommit)
            writer.WriteBool(true);
        if (AwaitsCommit && MustBeListed)
            writer.WriteBool(true);
        return writer.ToArrayAndDispose();
    }
}

/// <summary>Describes a snapshot. The manifest is written after all chunks, so a snapshot without a manifest does not exist.</summary>
/// <param name="Term">The term of the last entry that the snapshot includes.</param>
/// <param name="FeatureLevel">The active version of the state machine's behavior, starting at 1.</param>
/// <param name="IsSealed">Whether a migration has made the group read-only.</param>
/// <param name="ContainsLogEntries">Whether the chunks hold the whole log, because the state machine has no snapshots.</param>
/// <param name="Layout">The schema of the serialized types in Base64, or an empty string.</param>
/// <param name="PreviousEndIndex">The last index that was restorable without this snapshot. A log that ends earlier is damaged.</param>
/// <param name="ChunkCount">The number of chunks.</param>
/// <param name="TotalBytes">The total size of the chunks.</param>
internal sealed record SnapshotManifest(
    Term Term, int FeatureLevel, bool IsSealed, bool ContainsLogEntries, string Layout, ulong PreviousEndIndex, int ChunkCount = 0, long TotalBytes = 0)
{
    public static SnapshotManifest? Decode(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var manifest = new SnapshotManifest(
            new Term(reader.ReadUInt64(RaftWire.TermAndIndexLimit - 1)), FeatureLevel: reader.ReadByte(), IsSealed: reader.ReadBool(),
            ContainsLogEntries: reader.ReadBool(), Layout: reader.ReadString(body.Length), PreviousEndIndex: reader.ReadUInt64(),
            ChunkCount: (int)reader.ReadUInt32(int.MaxValue), TotalBytes: (long)reader.ReadUInt64(long.MaxValue));
        return reader.Require(manifest.FeatureLevel > 0) ? manifest : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        Term.Write(ref writer);
        writer.WriteByte((byte)FeatureLevel);
        writer.WriteBool(IsSealed);
        writer.WriteBool(ContainsLogEntries);
        writer.WriteString(Layout);
        writer.WriteUInt64(PreviousEndIndex);
        writer.WriteCount(ChunkCount);
        writer.WriteUInt64((ulong)TotalBytes);
        return writer.ToArrayAndDispose();
    }
}
