using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// What an entry says about the roster, and the entries of profiles that have kinds
/// (docs/protocol/groups.md#entries-with-a-kind).
/// </summary>
/// <param name="Change">What it does.</param>
/// <param name="Subject">Who is added or removed; none in the founding entry.</param>
/// <param name="Roster">The complete roster from here on.</param>
internal sealed record RosterEntry(RosterChangeKind Change, GroupMember Subject, Roster Roster)
{
    private const int CommandBlockBytes = 32 * 1024;

    // An operation of the kind RosterChange, so that a version without resizing rejects the entry. It would skip an unknown kind on its own
    // disk, and count quorums by an outdated roster.
    private const byte SizedOperation = 2;

    private static readonly ReadOnlyMemory<byte> NoOpEntry = new byte[] { (byte)EntryKind.NoOp };

    public static ReadOnlyMemory<byte> NoOp => NoOpEntry;

    /// <summary>The entry with which one member goes on alone when a majority is gone for good. No leader writes it: an operator does.</summary>
    public static RosterEntry Recovery(GroupMember survivor, int? targetSize = null) =>
        new(RosterChangeKind.Rebuild, survivor, new Roster([survivor], targetSize));

    /// <summary>Whether an entry is a roster entry of a resized group, which earlier versions cannot read.</summary>
    public static bool IsSized(ReadOnlySpan<byte> entry) => entry is [(byte)EntryKind.RosterChange, SizedOperation, ..];

    /// <summary>The target size that an entry carries; null if it carries none.</summary>
    public static int? TargetSizeOf(ReadOnlySpan<byte> entry) => IsSized(entry) && TryRead(entry, 0, out var read) ? read?.Roster.TargetSize : null;

    /// <summary>Adds commands, each behind its kind. They share blocks of memory, because a call may have many small ones.</summary>
    public static void AddCommands(ReadOnlySpan<ReadOnlyMemory<byte>> commands, List<ReadOnlyMemory<byte>> entries)
    {
        while (!commands.IsEmpty)
        {
            var count = 1;
            var size = 1 + commands[0].Length;
            while (count < commands.Length && size + commands[count].Length < CommandBlockBytes)
                size += 1 + commands[count++].Length;
            Memory<byte> block = new byte[size];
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

    /// <summary>
    /// Whether an entry has a form that may be in the log of a group of n voters, whatever stands before it.
    /// </summary>
    public static bool IsWellFormed(ReadOnlySpan<byte> entry, int voters)
    {
        if (entry.IsEmpty)
            return false;
        return (EntryKind)entry[0] switch
        {
            EntryKind.Command => true,
            EntryKind.NoOp => entry.Length == 1,
            EntryKind.Founding or EntryKind.RosterChange or EntryKind.Rebuild => TryRead(entry, voters, out _),
            _ => false,
        };
    }

    /// <summary>Whether an entry is about the roster.</summary>
    public static bool IsAboutRoster(ReadOnlySpan<byte> entry) =>
        !entry.IsEmpty && (EntryKind)entry[0] is EntryKind.Founding or EntryKind.RosterChange or EntryKind.Rebuild;

    public ReadOnlyMemory<byte> Encode()
    {
        var room = new byte[3 + GroupMember.Length + 10 + (Roster.Count * GroupMember.Length)];
        var writer = new PostcardWriter(room);
        if (Roster.TargetSize is { } size)
        {
            writer.WriteRaw([(byte)EntryKind.RosterChange, SizedOperation, (byte)Change]);
            Subject.Write(ref writer);
            writer.WriteUInt32((uint)size);
        }
        else if (Change == RosterChangeKind.Founding)
        {
            writer.WriteByte((byte)EntryKind.Founding);
        }
        else if (Change == RosterChangeKind.Rebuild)
        {
            writer.WriteByte((byte)EntryKind.Rebuild);
            Subject.Write(ref writer);
        }
        else
        {
            writer.WriteByte((byte)EntryKind.RosterChange);
            writer.WriteByte(Change == RosterChangeKind.Add ? (byte)0 : (byte)1);
            Subject.Write(ref writer);
        }

        writer.WriteCount(Roster.Count);
        foreach (var member in Roster.Members)
            member.Write(ref writer);
        return room.AsMemory(0, writer.Position);
    }

    /// <summary>Reads an entry about the roster of a group of n voters.</summary>
    public static bool TryRead(ReadOnlySpan<byte> entry, int voters, out RosterEntry? value)
    {
        value = null;
        var reader = new PostcardReader(entry, PostcardForm.Canonical);
        int? size = null;
        if (!(IsSized(entry) ? TryReadSizedHead(ref reader, out var change, out var subject, out size) : TryReadHead(ref reader, out change, out subject)))
            return false;
        var expected = change == RosterChangeKind.Add ? voters + 1 : voters;
        if (!reader.TryReadCount(GroupMember.Length, out var count)
            || (size is not null ? count == 0 : change == RosterChangeKind.Rebuild ? count > expected : count != expected))
            return false;
        var members = new GroupMember[count];
        for (var i = 0; i < count; i++)
        {
            if (!GroupMember.TryRead(ref reader, out members[i]) || (i > 0 && members[i - 1] >= members[i]))
                return false;
        }

        var roster = new Roster(members, size);
        if (!reader.IsAtEnd || (change != RosterChangeKind.Founding
            && roster.Contains(subject) != (change != RosterChangeKind.Remove)))
            return false;
        value = new RosterEntry(change, subject, roster);
        return true;
    }

    /// <summary>Whether it may follow the roster before it: it differs by exactly the named member, or only in its target size.</summary>
    public bool Follows(Roster? before) => Change switch
    {
        RosterChangeKind.Founding => before is null,
        RosterChangeKind.Rebuild when Roster.Count == 1 => true, // also the first roster of a group that had none before
        RosterChangeKind.Resize => before is not null && before.IsSameAs(Roster),
        _ when before?.TargetSize != Roster.TargetSize => false,
        RosterChangeKind.Add or RosterChangeKind.Rebuild => before is not null && before.Count == Roster.Count - 1 && before.With(Subject).IsSameAs(Roster),
        _ => before is not null && before.Count == Roster.Count + 1 && before.Without(Subject).IsSameAs(Roster),
    };

    private static bool TryReadHead(ref PostcardReader reader, out RosterChangeKind change, out GroupMember subject)
    {
        (change, subject) = (RosterChangeKind.Founding, default);
        if (!reader.TryReadByte(out var kind))
            return false;
        if ((EntryKind)kind == EntryKind.Rebuild)
        {
            change = RosterChangeKind.Rebuild;
            return GroupMember.TryRead(ref reader, out subject);
        }

        if ((EntryKind)kind != EntryKind.RosterChange)
            return (EntryKind)kind == EntryKind.Founding;
        if (!reader.TryReadByte(out var operation) || operation > 1)
            return false;
        change = operation == 0 ? RosterChangeKind.Add : RosterChangeKind.Remove;
        return GroupMember.TryRead(ref reader, out subject);
    }

    private static bool TryReadSizedHead(ref PostcardReader reader, out RosterChangeKind change, out GroupMember subject, out int? size)
    {
        (change, subject, size) = (default, default, null);
        if (!reader.TryReadRaw(3, out var head) || !GroupMember.TryRead(ref reader, out subject) || !reader.TryReadUInt32(out var target))
            return false;
        (change, size) = ((RosterChangeKind)head[2], (int)target);
        return change is >= RosterChangeKind.Add and <= RosterChangeKind.Resize && target is > 0 and < int.MaxValue;
    }
}

/// <summary>What an entry does to the roster. The entries of a resized group store these numbers.</summary>
internal enum RosterChangeKind
{
    /// <summary>It is the first one.</summary>
    Founding = 0,

    /// <summary>One member more.</summary>
    Add = 1,

    /// <summary>One member less.</summary>
    Remove = 2,

    /// <summary>One member alone, whatever was before; or one more, up to the target size.</summary>
    Rebuild = 3,

    /// <summary>The same members with another target size. The subject is the leader that decided it.</summary>
    Resize = 4,
}
