using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// A Raft log entry that defines the voter set of a group that uses <c>Safety.Majority</c>. The static members also encode and validate
/// command and no-op entries (docs/protocol/groups.md#entries-with-a-kind).
/// </summary>
/// <remarks>
/// There are three formats (‖ concatenates). A group starts with the basic format, in which the desired number of voters comes from its
/// settings. After a resize, each entry stores that number as its target size. The third format adds a <see cref="Level"/> above 1.
/// <code>
/// basic:            EntryKind [‖ AddOperation or RemoveOperation] [‖ Subject] ‖ voters
/// with target size: EntryKind.ConfigChange ‖ TargetSizeOperation ‖ Change ‖ Subject ‖ target size ‖ voters
/// with level:       EntryKind.ConfigChange ‖ FeatureLevelOperation or SealedOperation ‖ Level ‖ an entry with target size
/// </code>
/// </remarks>
/// <param name="Change">The kind of membership change.</param>
/// <param name="Subject">
/// The member that is added or removed, or the leader if the voters stay the same. The bootstrap entry has no subject (the default value).
/// </param>
/// <param name="VoterSet">The complete voter set from this entry onward.</param>
internal sealed record ConfigEntry(ConfigChangeKind Change, GroupMember Subject, VoterSet VoterSet)
{
    /// <summary>The feature level required to seal a group, which makes the group read-only for a migration.</summary>
    public const int SealLevel = 2;

    private const int CommandBlockBytes = 32 * 1024;
    private const int LevelPrefixBytes = 3, TargetSizePrefixBytes = 3, MaxVarintBytes = 5;

    // The second byte of a ConfigChange entry. It also marks the newer formats, because a reader rejects an unknown value here.
    // It would skip an unknown EntryKind when replaying its log, and then use an outdated voter set.
    private const byte AddOperation = 0, RemoveOperation = 1, TargetSizeOperation = 2, FeatureLevelOperation = 3, SealedOperation = 4;

    public static ReadOnlyMemory<byte> NoOp { get; } = new byte[] { (byte)EntryKind.NoOp };

    /// <summary>
    /// The feature level (version of the state machine's behavior) from this entry onward. Every later configuration entry repeats it, so
    /// that snapshots contain it.
    /// </summary>
    public int Level { get; init; } = 1;

    /// <summary>
    /// Whether the group is sealed from this entry onward, so that the leader rejects application commands. Every later configuration entry
    /// repeats this flag.
    /// </summary>
    public bool IsSealed { get; init; }

    /// <summary>Creates the entry that makes one survivor the only voter after a permanent loss of quorum. Only an operator writes it.</summary>
    public static ConfigEntry CreateRecovery(GroupMember survivor, ConfigEntry? previous = null) =>
        new(ConfigChangeKind.Rebuild, survivor, new VoterSet([survivor], previous?.VoterSet.TargetSize))
        {
            Level = previous?.Level ?? 1,
            IsSealed = previous is { IsSealed: true },
        };

    /// <summary>Whether an entry is a configuration entry of a resized group.</summary>
    public static bool HasTargetSize(ReadOnlySpan<byte> entry) => entry is [(byte)EntryKind.ConfigChange, TargetSizeOperation, ..];

    /// <summary>The feature level that an entry carries; 1 if it carries none.</summary>
    public static int ReadFeatureLevel(ReadOnlySpan<byte> entry) =>
        entry is [(byte)EntryKind.ConfigChange, FeatureLevelOperation or SealedOperation, > 1 and var level, ..] ? level : 1;

    /// <summary>
    /// Converts commands into log entries by prefixing the kind byte. The entries share buffers, because a call may have many small
    /// commands.
    /// </summary>
    public static void AddCommands(ReadOnlySpan<ReadOnlyMemory<byte>> commands, List<ReadOnlyMemory<byte>> entries)
    {
        while (!commands.IsEmpty)
        {
            // Avoid the copy if the byte before the command in its buffer is already the kind byte. This is safe because command buffers
            // are immutable.
            if (MemoryMarshal.TryGetArray(commands[0], out var bytes) && bytes is { Array: { } array, Offset: > 0 and var offset }
                && array[offset - 1] == (byte)EntryKind.Command)
            {
                entries.Add(array.AsMemory(offset - 1, 1 + bytes.Count));
                commands = commands[1..];
                continue;
            }

            // Otherwise, copy as many commands as fit into one block, each after its kind byte.
            var count = 1;
            var blockBytes = 1 + commands[0].Length;
            while (count < commands.Length && blockBytes + commands[count].Length < CommandBlockBytes)
                blockBytes += 1 + commands[count++].Length;
            Memory<byte> block = new byte[blockBytes];
            foreach (var command in commands[..count])
            {
                var entry = block[..(1 + command.Length)];
                entry.Span[0] = (byte)EntryKind.Command;
                command.CopyTo(entry[1..]);
                entries.Add(entry);
                block = block[entry.Length..];
            }

            commands = commands[count..];
        }
    }

    /// <summary>Whether an entry is valid for a group with the given voter count. Consistency with earlier entries is not checked.</summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> entry, int voterCount)
    {
        if (entry.IsEmpty)
            return false;
        return (EntryKind)entry[0] switch
        {
            EntryKind.Command => true,
            EntryKind.NoOp => entry.Length == 1,
            EntryKind.Bootstrap or EntryKind.ConfigChange or EntryKind.Rebuild => TryRead(entry, voterCount, out _),
            _ => false,
        };
    }

    public static bool IsConfigEntry(ReadOnlySpan<byte> entry) =>
        !entry.IsEmpty && (EntryKind)entry[0] is EntryKind.Bootstrap or EntryKind.ConfigChange or EntryKind.Rebuild;

    public ReadOnlyMemory<byte> Encode()
    {
        var buffer = new byte[LevelPrefixBytes + TargetSizePrefixBytes + (2 * MaxVarintBytes) + ((1 + VoterSet.Count) * GroupMember.Length)];
        var writer = new PostcardWriter(buffer);
        if (Level > 1)
            writer.WriteRaw([(byte)EntryKind.ConfigChange, IsSealed ? SealedOperation : FeatureLevelOperation, (byte)Level]);
        if (VoterSet.TargetSize is { } targetSize)
        {
            writer.WriteRaw([(byte)EntryKind.ConfigChange, TargetSizeOperation, (byte)Change]);
            Subject.Write(ref writer);
            writer.WriteUInt32((uint)targetSize);
        }
        else if (Change == ConfigChangeKind.Bootstrap)
        {
            writer.WriteByte((byte)EntryKind.Bootstrap);
        }
        else if (Change == ConfigChangeKind.Rebuild)
        {
            writer.WriteByte((byte)EntryKind.Rebuild);
            Subject.Write(ref writer);
        }
        else
        {
            writer.WriteByte((byte)EntryKind.ConfigChange);
            writer.WriteByte(Change == ConfigChangeKind.Add ? AddOperation : RemoveOperation);
            Subject.Write(ref writer);
        }

        writer.WriteCount(VoterSet.Count);
        foreach (var member in VoterSet.Members)
            member.Write(ref writer);
        return buffer.AsMemory(0, writer.Position);
    }

    /// <summary>Decodes a configuration entry. A target size in the entry overrides <paramref name="voterCount"/>, the group's setting.</summary>
    public static bool TryRead(ReadOnlySpan<byte> entry, int voterCount, out ConfigEntry? value)
    {
        value = null;
        var level = ReadFeatureLevel(entry);
        var isSealed = level > 1 && entry[1] == SealedOperation;
        entry = level > 1 ? entry[LevelPrefixBytes..] : entry;
        if (level > 1 && !HasTargetSize(entry))
            return false;
        var reader = new PostcardReader(entry, PostcardForm.Canonical);
        int? targetSize = null;
        var hasValidHeader = HasTargetSize(entry)
            ? TryReadHeaderWithTargetSize(ref reader, out var change, out var subject, out targetSize)
            : TryReadHeader(ref reader, out change, out subject);
        var requiresLevel = change is ConfigChangeKind.Activate or ConfigChangeKind.Seal; // neither can result in feature level 1
        if (!hasValidHeader || (requiresLevel && level == 1))
            return false;

        // To replace a voter, the group adds the new voter before it removes the old one. An Add entry therefore has one extra voter.
        var expectedCount = change == ConfigChangeKind.Add ? voterCount + 1 : voterCount;
        if (!reader.TryReadCount(GroupMember.Length, out var count)
            || (targetSize is not null ? count == 0 // a resized group may have any number of voters except zero
                : change == ConfigChangeKind.Rebuild ? count > expectedCount : count != expectedCount)) // only Rebuild may have fewer
            return false;

        // The voters must be in strictly ascending order.
        var members = new GroupMember[count];
        for (var i = 0; i < count; i++)
        {
            if (!GroupMember.TryRead(ref reader, out members[i]) || (i > 0 && members[i - 1] >= members[i]))
                return false;
        }

        // The subject must be absent from the set after Remove, and present after any other change.
        var voterSet = new VoterSet(members, targetSize);
        if (!reader.IsAtEnd || (change != ConfigChangeKind.Bootstrap
            && voterSet.Contains(subject) != (change != ConfigChangeKind.Remove)))
            return false;
        value = new ConfigEntry(change, subject, voterSet) { Level = level, IsSealed = isSealed };
        return true;
    }

    /// <summary>
    /// Whether this entry is a valid transition from the voter set <paramref name="previous"/>. An ordinary change either adds or removes
    /// exactly <see cref="Subject"/>, or keeps the same voters.
    /// </summary>
    public bool IsValidTransitionFrom(VoterSet? previous) => Change switch
    {
        ConfigChangeKind.Bootstrap => previous is null,
        ConfigChangeKind.Rebuild when VoterSet.Count == 1 => true, // a recovery may follow any voter set, or none
        _ when previous is null => false,
        ConfigChangeKind.Resize or ConfigChangeKind.Activate or ConfigChangeKind.Seal => previous.HasSameMembers(VoterSet),
        _ when previous.TargetSize != VoterSet.TargetSize => false,
        ConfigChangeKind.Add or ConfigChangeKind.Rebuild => previous.Count == VoterSet.Count - 1 && previous.With(Subject).HasSameMembers(VoterSet),
        _ => previous.Count == VoterSet.Count + 1 && previous.Without(Subject).HasSameMembers(VoterSet),
    };

    private static bool TryReadHeader(ref PostcardReader reader, out ConfigChangeKind change, out GroupMember subject)
    {
        (change, subject) = (ConfigChangeKind.Bootstrap, default);
        if (!reader.TryReadByte(out var kind))
            return false;
        if ((EntryKind)kind == EntryKind.Rebuild)
        {
            change = ConfigChangeKind.Rebuild;
            return GroupMember.TryRead(ref reader, out subject);
        }

        if ((EntryKind)kind != EntryKind.ConfigChange)
            return (EntryKind)kind == EntryKind.Bootstrap;
        if (!reader.TryReadByte(out var operation) || operation > RemoveOperation)
            return false;
        change = operation == AddOperation ? ConfigChangeKind.Add : ConfigChangeKind.Remove;
        return GroupMember.TryRead(ref reader, out subject);
    }

    private static bool TryReadHeaderWithTargetSize(ref PostcardReader reader, out ConfigChangeKind change, out GroupMember subject, out int? targetSize)
    {
        (change, subject, targetSize) = (default, default, null);
        if (!reader.TryReadRaw(TargetSizePrefixBytes, out var header) || !GroupMember.TryRead(ref reader, out subject)
            || !reader.TryReadUInt32(out var target))
            return false;
        (change, targetSize) = ((ConfigChangeKind)header[2], (int)target);
        return change is >= ConfigChangeKind.Add and <= ConfigChangeKind.Seal && target is > 0 and < int.MaxValue;
    }
}

/// <summary>How a configuration entry changes the voter set. The numeric values are persisted in log entries.</summary>
internal enum ConfigChangeKind
{
    /// <summary>Creates the first voter set.</summary>
    Bootstrap = 0,

    Add = 1,

    Remove = 2,

    /// <summary>
    /// Replaces any voter set with a single member (a recovery), or adds one voter to a set that is below its target size after a recovery
    /// or a resize.
    /// </summary>
    Rebuild = 3,

    /// <summary>Changes only the target voter count. The entry's subject is the leader that made the change.</summary>
    Resize = 4,

    /// <summary>Raises the feature level. The entry's subject is the leader that made the change.</summary>
    Activate = 5,

    /// <summary>Seals or unseals the group. The entry's subject is the leader that made the change.</summary>
    Seal = 6,
}
