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

    private static readonly ReadOnlyMemory<byte> NoOpEntry = new byte[] { (byte)EntryKind.NoOp };

    public static ReadOnlyMemory<byte> NoOp => NoOpEntry;

    /// <summary>The entry with which one member goes on alone when a majority is gone for good. No leader writes it: an operator does.</summary>
    public static RosterEntry Recovery(GroupMember survivor) => new(RosterChangeKind.Rebuild, survivor, new Roster([survivor]));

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
        var room = new byte[2 + GroupMember.Length + 5 + (Roster.Count * GroupMember.Length)];
        var writer = new PostcardWriter(room);
        if (Change == RosterChangeKind.Founding)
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
        if (!reader.TryReadByte(out var kind))
            return false;
        var change = RosterChangeKind.Founding;
        GroupMember subject = default;
        if ((EntryKind)kind == EntryKind.RosterChange)
        {
            if (!reader.TryReadByte(out var operation) || operation > 1 || !GroupMember.TryRead(ref reader, out subject))
                return false;
            change = operation == 0 ? RosterChangeKind.Add : RosterChangeKind.Remove;
        }
        else if ((EntryKind)kind == EntryKind.Rebuild)
        {
            if (!GroupMember.TryRead(ref reader, out subject))
                return false;
            change = RosterChangeKind.Rebuild;
        }
        else if ((EntryKind)kind != EntryKind.Founding)
        {
            return false;
        }

        var expected = change == RosterChangeKind.Add ? voters + 1 : voters;
        if (!reader.TryReadCount(GroupMember.Length, out var count)
            || (change == RosterChangeKind.Rebuild ? count > expected : count != expected))
            return false;
        var members = new GroupMember[count];
        for (var i = 0; i < count; i++)
        {
            if (!GroupMember.TryRead(ref reader, out members[i]) || (i > 0 && members[i - 1] >= members[i]))
                return false;
        }

        var roster = new Roster(members);
        if (!reader.IsAtEnd || (change != RosterChangeKind.Founding
            && roster.Contains(subject) != (change != RosterChangeKind.Remove)))
            return false;
        value = new RosterEntry(change, subject, roster);
        return true;
    }

    /// <summary>Whether it may follow the roster before it: it differs by exactly the named member.</summary>
    public bool Follows(Roster? before) => Change switch
    {
        RosterChangeKind.Founding => before is null,
        RosterChangeKind.Rebuild when Roster.Count == 1 => true, // also the first roster of a group that had none before
        RosterChangeKind.Add or RosterChangeKind.Rebuild => before is not null && before.Count == Roster.Count - 1 && before.With(Subject).IsSameAs(Roster),
        _ => before is not null && before.Count == Roster.Count + 1 && before.Without(Subject).IsSameAs(Roster),
    };
}

/// <summary>What an entry does to the roster.</summary>
internal enum RosterChangeKind
{
    /// <summary>It is the first one.</summary>
    Founding,

    /// <summary>One member more.</summary>
    Add,

    /// <summary>One member less.</summary>
    Remove,

    /// <summary>One member alone, whatever was before; or one more, up to the usual number.</summary>
    Rebuild,
}
