using System.Globalization;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>The names of the objects in a backup (docs/protocol/continuous-backup.md#objects). Times are Unix milliseconds.</summary>
/// <remarks>
/// Each bootstrap, restore or recovery of a group starts a new Raft log, which has a <i>history id</i>. An <i>epoch</i> is the backup of one
/// such log. <c>index/</c> holds the metadata, whereas INDEX, FIRST and LAST are Raft log indexes. Numbers are hexadecimal.
/// <code>
/// index/GROUP/EPOCH/history                                    describes the epoch
/// index/GROUP/EPOCH/state-INDEX-TIME-HISTORY-NONCE             a snapshot's manifest
/// index/GROUP/EPOCH/floor-INDEX                                marks the oldest restore point
/// index/GROUP/EPOCH/missing-INDEX-TIME                         a voter has not found committed writes
/// index/GROUP/EPOCH/idle-LAST-FIRST                            entries without a write, which may never be uploaded
/// data/GROUP/EPOCH-HISTORY/state/INDEX-NONCE-N                 chunk N of a snapshot
/// data/GROUP/EPOCH-HISTORY/log/LAST-FIRST-TIME-TIME-LINKED     consecutive log entries; LAST contains a slash (see LogObjectName)
/// </code>
/// </remarks>
internal static class BackupNames
{
    // The top-level names. The owner object identifies the cluster that writes to the store, and clusters/ lists that cluster's later ids.
    public const string OwnerObject = "owner", ClustersPrefix = "clusters/", IndexRootPrefix = "index/", NamesPrefix = "names/";

    /// <summary>The object with which the first writer tests the store's conditional writes.</summary>
    public const string ProbeObject = "probe";

    /// <summary>The end of the year 9999, which is the latest time that .NET can represent.</summary>
    public const ulong MaxTime = 253_402_300_799_999;

    /// <summary>
    /// Returns a group's directory. A group's id normally depends on its voter count. <paramref name="baseId"/> does not, so a cluster of
    /// any size finds the backup.
    /// </summary>
    public static string GetGroupDirectory(GroupId baseId) => Convert.ToHexStringLower(((UniqueId)baseId).AsSpan()[..16]);

    /// <summary>Returns the prefix that lists the directories of all groups with the same name (a family), whatever their settings.</summary>
    public static string GetNamePrefix(UniqueId family) => $"{NamesPrefix}{Abbreviate(family)}/";

    /// <summary>Returns the family that a result of <see cref="GetNamePrefix"/> abbreviates, padded with zeros, or null for any other text.</summary>
    public static UniqueId? ParseNamePrefix(string prefix) =>
        prefix.Split('/') is [_, { Length: 16 } digits, ""] && digits.All(char.IsAsciiHexDigitLower)
            ? UniqueId.From(digits.PadRight(2 * UniqueId.Length, '0'))
            : default(UniqueId?);

    public static string GetIndexPrefix(string directory) => $"{IndexRootPrefix}{directory}/";

    public static string GetEpochPrefix(string directory, ulong epoch) =>
        string.Create(CultureInfo.InvariantCulture, $"{IndexRootPrefix}{directory}/{epoch:x8}/");

    public static string GetEpochRecordName(string directory, ulong epoch) => GetEpochPrefix(directory, epoch) + "history";

    /// <summary>Names the object which states that a restore of all groups returns this group to a time, if that restore commits.</summary>
    public static string GetRollbackName(EpochName epoch, ulong restoreId, long time) =>
        string.Create(CultureInfo.InvariantCulture, $"{epoch.IndexPrefix}rollback-to-{time:x12}-{restoreId:x16}");

    /// <summary>Names the object which states that the backup ends before an index, and lacks writes that were committed from a time on.</summary>
    public static string GetMissingName(EpochName epoch, ulong index, long time) =>
        string.Create(CultureInfo.InvariantCulture, $"{epoch.IndexPrefix}missing-{index:x16}-{time:x12}");

    /// <summary>Names the object which states that a range of entries has no write.</summary>
    public static string GetIdleName(EpochName epoch, (ulong First, ulong Last) range) =>
        string.Create(CultureInfo.InvariantCulture, $"{epoch.IndexPrefix}idle-{range.Last:x16}-{range.First:x16}");

    public static string GetMissingGroupPrefix(string directory) => $"missing/{directory}/";

    /// <summary>Names the object which states that a group without an epoch has committed writes from a time on.</summary>
    public static string GetMissingGroupName(string directory, long time) =>
        string.Create(CultureInfo.InvariantCulture, $"{GetMissingGroupPrefix(directory)}{time:x12}");

    /// <summary>Names the object that commits a restore of all groups. Its body is the time of the commit.</summary>
    public static string GetCommitName(ulong restoreId) => string.Create(CultureInfo.InvariantCulture, $"restores/{restoreId:x16}");

    public static string GetDataPrefix(string directory) => $"data/{directory}/";

    public static string Abbreviate(UniqueId id) => Convert.ToHexStringLower(id.AsSpan()[..8]);

    public static ulong? ParseNumber(string text) =>
        ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number) ? number : null;

    public static long? ParseTime(string text) => ParseNumber(text) is <= MaxTime and var time ? (long)time : null;

    /// <summary>Whether a data object is needed only for restore points before the snapshot <paramref name="oldestSnapshot"/>.</summary>
    public static bool IsDataBefore(string name, SnapshotName oldestSnapshot)
    {
        // The name starts with data/GROUP/EPOCH-HISTORY/KIND/INDEX. A malformed name returns false.
        if (name.Split('/', '-') is not [_, _, var epoch, _, var kind, var index, ..] || ParseNumber(epoch) is not { } epochNumber)
            return false;
        if (epochNumber != oldestSnapshot.Epoch.Number)
            return epochNumber < oldestSnapshot.Epoch.Number;
        return kind == "state"
            ? ParseNumber(index) < oldestSnapshot.Index
            : LogObjectName.Parse(name, 0)?.LastIndex <= oldestSnapshot.Index;
    }
}

/// <summary>Names an epoch.</summary>
/// <param name="GroupDirectory">The group's directory in the store.</param>
/// <param name="Number">The position among the group's epochs, from 1.</param>
/// <param name="ShortHistoryId">The abbreviated history id, which keeps object names distinct even if two histories claim the same number.</param>
internal sealed record EpochName(string GroupDirectory, ulong Number, string ShortHistoryId)
{
    public string IndexPrefix => BackupNames.GetEpochPrefix(GroupDirectory, Number);

    public string DataPrefix => string.Create(CultureInfo.InvariantCulture, $"{BackupNames.GetDataPrefix(GroupDirectory)}{Number:x8}-{ShortHistoryId}/");

    public string ChunkPrefix => DataPrefix + "state/";

    public string LogPrefix => DataPrefix + "log/";
}

/// <summary>Names a snapshot. The random nonce separates the chunks of two members that save a snapshot at the same log index.</summary>
internal sealed record SnapshotName(EpochName Epoch, ulong Index, long Time, ulong Nonce)
{
    public string ManifestName =>
        string.Create(CultureInfo.InvariantCulture, $"{Epoch.IndexPrefix}state-{Index:x16}-{Time:x12}-{Epoch.ShortHistoryId}-{Nonce:x16}");

    /// <summary>The marker that makes this snapshot the oldest restore point.</summary>
    public string OldestRestorePointMarkerName => string.Create(CultureInfo.InvariantCulture, $"{Epoch.IndexPrefix}floor-{Index:x16}");

    public string GetChunkName(int number) => string.Create(CultureInfo.InvariantCulture, $"{Epoch.ChunkPrefix}{Index:x16}-{Nonce:x16}-{number:x8}");
}

/// <summary>Describes a log object, which holds consecutive committed entries.</summary>
/// <param name="FirstIndex">The index of the first entry.</param>
/// <param name="LastIndex">The index of the last entry.</param>
/// <param name="FirstTime">When the first entry was committed.</param>
/// <param name="LastTime">When the last entry was committed.</param>
/// <param name="IsLinked">
/// Whether all earlier entries were restorable when the object was written. If so, a gap before it means lost objects.
/// </param>
/// <param name="Bytes">The size of the object, which is not part of its name.</param>
internal sealed record LogObjectName(ulong FirstIndex, ulong LastIndex, long FirstTime, long LastTime, bool IsLinked, long Bytes)
{
    public static LogObjectName? Parse(string name, long bytes)
    {
        if (name.Split('/', '-') is not [.., "log", var lastHigh, var lastLow, var first, var fromTime, var toTime, var linkedFlag])
            return null;
        if (BackupNames.ParseNumber(lastHigh + lastLow) is not { } invertedLastIndex || BackupNames.ParseNumber(first) is not { } firstIndex)
            return null;
        if (BackupNames.ParseTime(fromTime) is not { } firstTime || BackupNames.ParseTime(toTime) is not { } lastTime)
            return null;
        return new LogObjectName(firstIndex, ~invertedLastIndex, firstTime, lastTime, linkedFlag == "1", bytes);
    }

    /// <summary>Parses the object's body, or returns null if it does not have as many entries as the name states.</summary>
    public List<(LogEntry Entry, long Time)>? ReadEntries(ObjectBody body) =>
        ObjectBodyBuffer.ReadEntries(body.Bytes.Span) is [_, ..] entries && (ulong)entries.Count == LastIndex - FirstIndex + 1 ? entries : null;

    /// <summary>Returns the name. The last index is inverted to list the newest object first, and its high digits form a directory.</summary>
    public string Format(EpochName epoch) => string.Create(
        CultureInfo.InvariantCulture,
        $"{epoch.LogPrefix}{~LastIndex >> 16:x12}/{~LastIndex & 0xffff:x4}-{FirstIndex:x}-{FirstTime:x}-{LastTime:x}-{(IsLinked ? 1 : 0)}");
}
