using System.Text.Json;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>
/// Encodes and decodes all test vectors of the categories raft and sync, and the Raft messages and entries of the category extension.
/// </summary>
public sealed class RaftCodecTests
{
    private static readonly VectorFile Vectors = VectorFile.Load("groups.json");
    private static readonly PeerId Leader = Peer(0x22);
    private static readonly byte[] Increment7 = [0, 7];

    [Fact]
    public void Append_entries()
    {
        AssertFrame("raft/ae-heartbeat", RaftFrames.EncodeAppendEntries(Term.One, Leader, default, [], 0, default, default));
        var heartbeat = ReadEntries("raft/ae-heartbeat");
        Assert.Equal(
            (Term.One, Leader, LogCursor.Zero, 0), (heartbeat.Term, heartbeat.Leader, heartbeat.Previous, heartbeat.Entries.Count));

        LogEntry[] entries = [new(new Term(3), Increment7), new(new Term(3), new byte[] { 1, 0x80, 1 })];
        AssertFrame("raft/ae-entries",
            RaftFrames.EncodeAppendEntries(new Term(3), Leader, Cursor(2, 200), entries, 5, new LogIndex(199), default));
        var read = ReadEntries("raft/ae-entries");
        Assert.Equal(Cursor(2, 200), read.Previous);
        Assert.Equal(199UL, read.LeaderCommit.Value);
        Assert.Equal(202UL, read.EndIndex.Value);
        AssertEntries(entries, read.Entries);
    }

    [Fact]
    public void Append_entries_with_lineage_and_round()
    {
        var lineage = Vectors["extension/lineage-net"];
        var bootstrapper = new GroupMember(Leader, Incarnation.FromRaw(lineage.Bytes("incarnation")));
        Assert.Equal(UniqueId.FromRaw(lineage.Expected), Lineage.Compute(bootstrapper));
        Assert.Equal(UniqueId.FromRaw(Vectors["extension/lineage-plain"].Expected), Lineage.Compute(new GroupMember(Leader, Incarnation.None)));

        var tail = new MessageTail(Lineage.Compute(bootstrapper), null);
        AssertFrame("extension/ae-lineage",
            RaftFrames.EncodeAppendEntries(Term.One, Leader, Cursor(1, 3), [], 0, new LogIndex(3), tail));
        Assert.Equal(tail, ReadEntries("extension/ae-lineage").Tail);

        var round = new MessageTail(null, 300);
        AssertFrame("extension/ae-round",
            RaftFrames.EncodeAppendEntries(new Term(3), Leader, Cursor(3, 202), [], 0, new LogIndex(202), round));
        Assert.Equal(round, ReadEntries("extension/ae-round").Tail);

        // Trailing extensions from a plain peer are ignored.
        Assert.True(AppendEntries.TryRead(Message("extension/ae-round"), false, out var plain));
        Assert.Equal(default, plain.Tail);
    }

    [Fact]
    public void Append_entries_response()
    {
        AssertFrame("raft/aer-granted",
            RaftFrames.EncodeAppendEntriesResponse(new Term(3), new LogIndex(202), Vote.Granted, default));
        AssertFrame("raft/aer-abstained",
            RaftFrames.EncodeAppendEntriesResponse(new Term(3), new LogIndex(202), Vote.Abstained, default));
        AssertFrame("extension/aer-round",
            RaftFrames.EncodeAppendEntriesResponse(new Term(3), new LogIndex(202), Vote.Granted, new MessageTail(null, 300)));
        Assert.True(AppendEntriesResponse.TryRead(Message("extension/aer-round").Span, true, out var read));
        Assert.Equal(new AppendEntriesResponse(new Term(3), new LogIndex(202), Vote.Granted, new MessageTail(null, 300)), read);
        Assert.True(AppendEntriesResponse.TryRead(Message("raft/aer-abstained").Span, true, out read));
        Assert.Equal(Vote.Abstained, read.Vote);
    }

    [Fact]
    public void Votes()
    {
        AssertFrame("raft/rv", RaftFrames.EncodeRequestVote(new Term(4), Leader, Cursor(3, 202)));
        Assert.True(RequestVote.TryRead(Message("raft/rv").Span, true, out var request));
        Assert.Equal(new RequestVote(new Term(4), Leader, Cursor(3, 202)), request);
        AssertFrame("raft/rvr-denied", RaftFrames.EncodeRequestVoteResponse(new Term(4), Vote.Denied));
        Assert.True(RequestVoteResponse.TryRead(Message("raft/rvr-denied").Span, true, out var response));
        Assert.Equal(new RequestVoteResponse(new Term(4), Vote.Denied), response);
    }

    [Fact]
    public void Forwarded_calls()
    {
        AssertFrame("raft/fwd-command-id", RaftFrames.EncodeForwardCommand([Increment7], 300));
        AssertFrame("raft/fwd-command", RaftFrames.EncodeForwardCommand([Increment7], null));
        AssertFrame("raft/fwd-ack", RaftFrames.EncodeForwardCommandAck(300, LogRange.FromBounds(203, 203)));
        AssertFrame("raft/fwd-query", RaftFrames.EncodeForwardQuery([], 301));
        AssertFrame("raft/fwd-query-response", RaftFrames.EncodeForwardQueryResponse(301, [0x3c], new LogIndex(203)));

        var command = Assert.IsType<ForwardMessage.Command>(ForwardMessage.Read(Message("raft/fwd-command-id"), true));
        Assert.Equal(Increment7, Assert.Single(command.Commands).ToArray());
        Assert.Equal(300UL, command.RequestId);
        Assert.Null(Assert.IsType<ForwardMessage.Command>(ForwardMessage.Read(Message("raft/fwd-command"), true)).RequestId);
        Assert.Equal(new ForwardMessage.CommandAck(300, LogRange.FromBounds(203, 203)), ForwardMessage.Read(Message("raft/fwd-ack"), true));
        var query = Assert.IsType<ForwardMessage.Query>(ForwardMessage.Read(Message("raft/fwd-query"), true));
        Assert.Equal((301UL, 0), (query.RequestId, query.Bytes.Length));
        var answer = Assert.IsType<ForwardMessage.QueryResponse>(ForwardMessage.Read(Message("raft/fwd-query-response"), true));
        Assert.Equal((301UL, (byte)0x3c, 203UL), (answer.RequestId, answer.Result.Span[0], answer.Position.Value));
    }

    [Fact]
    public void Log_replay()
    {
        LogEntry[] entries = [new(Term.One, Increment7), new(Term.One, new byte[] { 0, 8 })];
        AssertFrame("sync/availability-request", ReplayMessage.EncodeAvailabilityRequest());
        AssertFrame("sync/availability-response", ReplayMessage.EncodeAvailabilityResponse(LogRange.FromBounds(0, 200), null));
        AssertFrame("sync/fetch-request", ReplayMessage.EncodeFetchRequest(LogRange.FromBounds(1, 200)));
        AssertFrame("sync/fetch-response", ReplayMessage.EncodeFetchResponse(LogRange.FromBounds(1, 2), entries, null));
        AssertFrame("sync/fetch-response-empty", ReplayMessage.EncodeFetchResponse(default, [], null));

        Assert.IsType<ReplayMessage.AvailabilityRequest>(ReplayMessage.Read(Message("sync/availability-request"), true));
        Assert.Equal(
            new ReplayMessage.AvailabilityResponse(LogRange.FromBounds(0, 200), null),
            ReplayMessage.Read(Message("sync/availability-response"), true));
        Assert.Equal(new ReplayMessage.FetchRequest(LogRange.FromBounds(1, 200)), ReplayMessage.Read(Message("sync/fetch-request"), true));
        var fetched = Assert.IsType<ReplayMessage.FetchResponse>(ReplayMessage.Read(Message("sync/fetch-response"), true));
        Assert.Equal(LogRange.FromBounds(1, 2), fetched.Range);
        AssertEntries(entries, fetched.Entries);
        var empty = ReplayMessage.Read(Message("sync/fetch-response-empty"), true);
        Assert.Equal(0, Assert.IsType<ReplayMessage.FetchResponse>(empty).Entries.Count);
    }

    [Fact]
    public void Majority_entries()
    {
        var commands = new List<ReadOnlyMemory<byte>>();
        ConfigEntry.AddCommands([Increment7, new byte[40_000], Increment7], commands);
        Assert.Equal([3, 40_001, 3], commands.Select(static c => c.Length));
        Assert.Equal(Vectors["extension/entry-command"].Expected, commands[0].ToArray());
        Assert.Equal(Vectors["extension/entry-command"].Expected, commands[2].ToArray());
        Assert.Equal(Vectors["extension/entry-noop"].Expected, ConfigEntry.NoOp.ToArray());
        foreach (var name in (string[])["extension/entry-founding", "extension/entry-roster-add", "extension/entry-roster-remove"])
        {
            var vector = Vectors[name];
            Assert.True(ConfigEntry.IsWellFormed(vector.Expected, 3));
            Assert.True(ConfigEntry.TryRead(vector.Expected, 3, out var read));
            GroupMember[] voters = [.. vector.Inputs.GetProperty("roster").EnumerateArray().Select(Member)];
            Assert.Equal(voters, read!.VoterSet.Members);
            var kind = name.EndsWith("founding", StringComparison.Ordinal) ? ConfigChangeKind.Bootstrap
                : name.EndsWith("add", StringComparison.Ordinal) ? ConfigChangeKind.Add : ConfigChangeKind.Remove;
            var subject = kind == ConfigChangeKind.Bootstrap ? default : Member(vector.Inputs.GetProperty("subject"));
            Assert.Equal((kind, subject), (read.Change, read.Subject));
            Assert.Equal(vector.Expected, new ConfigEntry(kind, subject, new VoterSet(voters.Reverse())).Encode().ToArray());

            // The entry is invalid for a different voter count.
            Assert.False(ConfigEntry.IsWellFormed(vector.Expected, 4));
        }

        AssertFrame("extension/ae-founding", RaftFrames.EncodeAppendEntries(
            Term.One, Peer(0x11), default, [new(Term.One, Vectors["extension/entry-founding"].Expected)], 146, default, default));
    }

    [Fact]
    public void Consecutive_voter_sets_differ_by_one_member()
    {
        ConfigEntry Read(string name)
        {
            Assert.True(ConfigEntry.TryRead(Vectors[name].Expected, 3, out var entry));
            return entry!;
        }

        var bootstrap = Read("extension/entry-founding");
        var added = Read("extension/entry-roster-add");
        var removed = Read("extension/entry-roster-remove");
        Assert.True(bootstrap.IsValidTransitionFrom(null));
        Assert.True(added.IsValidTransitionFrom(bootstrap.VoterSet));
        Assert.True(removed.IsValidTransitionFrom(added.VoterSet));
        Assert.False(bootstrap.IsValidTransitionFrom(bootstrap.VoterSet));
        Assert.False(added.IsValidTransitionFrom(added.VoterSet));
        Assert.False(added.IsValidTransitionFrom(removed.VoterSet));
        Assert.False(removed.IsValidTransitionFrom(bootstrap.VoterSet));
        Assert.False(added.IsValidTransitionFrom(null));
    }

    [Fact]
    public void Mutated_messages_are_read_or_refused()
    {
        string[] names =
        [
            .. Vectors.Of("raft").Concat(Vectors.Of("sync")).Select(v => v.Name),
            "extension/ae-lineage", "extension/ae-round", "extension/aer-round", "extension/ae-founding",
        ];
        var refused = 0;
        var count = 0;
        ulong seed = 1;
        foreach (var name in names)
        {
            foreach (var mutated in Mutator.Mutate(Message(name).ToArray(), 6000, seed++))
            {
                count++;
                refused += Read(mutated) ? 0 : 1;
            }
        }

        foreach (var name in (string[])["extension/entry-founding", "extension/entry-roster-add", "extension/entry-roster-remove"])
        {
            foreach (var mutated in Mutator.Mutate(Vectors[name].Expected, 4000, seed++))
            {
                count++;
                var isGood = ConfigEntry.IsWellFormed(mutated, 3);
                if (isGood && ConfigEntry.TryRead(mutated, 3, out var read))
                    Assert.Equal(mutated, read!.Encode().ToArray());
                refused += isGood ? 0 : 1;
            }
        }

        Assert.True(count >= 100_000, $"{count} inputs");
        Assert.InRange(refused, count / 10, count - 1);
    }

    [Theory]
    [InlineData("050001222222222222222222222222222222222222222222222222222222222222222200000000", true)]
    [InlineData("050000222222222222222222222222222222222222222222222222222222222222222200000000", false)] // term 0
    [InlineData("050001222222222222222222222222222222222222222222222222222222222222222200010000", false)] // index without term
    [InlineData("050001222222222222222222222222222222222222222222222222222222222222222202010000", false)] // previous entry has a later term
    [InlineData("0500012222222222222222222222222222222222222222222222222222222222222222000080808010", false)] // count beyond the input
    [InlineData("0500808080808080808080012222222222222222222222222222222222222222222222222222222222222222000000", false)] // huge term
    [InlineData("0501010004", false)] // unknown vote
    [InlineData("05010101ffffffffffffffffff0100", false)] // index overflow
    [InlineData("050400000000", false)] // no command
    [InlineData("0504010102010001", false)] // reversed range
    [InlineData("050404", false)]
    [InlineData("050504", false)]
    [InlineData("0506", false)]
    [InlineData("05", false)]
    public void Malformed_messages_are_rejected(string hex, bool isGood) =>
        Assert.Equal(isGood, Read(Convert.FromHexString(hex)[1..]));

    [Theory]
    [InlineData("1102ac02", true)]
    [InlineData("7f00", true)] // unknown, skipped
    [InlineData("1102ac021102ac02", false)] // duplicate field
    [InlineData("1103ac02", false)] // truncated
    [InlineData("11", false)]
    [InlineData("1102ac", false)]
    [InlineData("1103ac0200", false)] // trailing byte in the value
    [InlineData("1001ff", false)] // a lineage is 32 bytes
    public void Trailing_extensions_are_validated(string hex, bool isGood)
    {
        byte[] message = [.. Message("raft/rvr-denied").Span, .. Convert.FromHexString(hex)];
        Assert.Equal(isGood, RequestVoteResponse.TryRead(message, true, out _));
        Assert.True(RequestVoteResponse.TryRead(message, false, out _));
    }

    private static bool Read(byte[] message)
    {
        if (message.Length == 0)
            return false;
        switch ((RaftMessageKind)message[0])
        {
            case RaftMessageKind.AppendEntries:
                if (!AppendEntries.TryRead(message, true, out var entries))
                    return false;
                var seen = 0;
                foreach (var entry in entries.Entries)
                {
                    seen++;
                    Assert.True(entry.Term <= entries.Term && entry.Bytes.Length <= message.Length);
                }

                Assert.Equal(entries.Entries.Count, seen);
                return true;
            case RaftMessageKind.AppendEntriesResponse:
                return AppendEntriesResponse.TryRead(message, true, out _);
            case RaftMessageKind.RequestVote:
                return RequestVote.TryRead(message, true, out _);
            case RaftMessageKind.RequestVoteResponse:
                return RequestVoteResponse.TryRead(message, true, out _);
            case RaftMessageKind.Forward:
                return ForwardMessage.Read(message, true) is not null;
            case RaftMessageKind.StateSync:
                return ReplayMessage.Read(message, true) is not null;
            default:
                return false;
        }
    }

    private static AppendEntries ReadEntries(string name)
    {
        Assert.True(AppendEntries.TryRead(Message(name), true, out var read));
        return read;
    }

    private static ReadOnlyMemory<byte> Message(string name) => Vectors[name].Expected.AsMemory(1);

    private static void AssertFrame(string name, SharedFrame frame)
    {
        Assert.Equal(Convert.ToHexString(Vectors[name].Expected), Convert.ToHexString(frame.Payload.Span));
        Assert.Equal(frame.Payload.Length, System.Buffers.Binary.BinaryPrimitives.ReadInt32BigEndian(frame.Bytes.Span));
        frame.Release();
    }

    private static void AssertEntries(LogEntry[] expected, EntryBlock block)
    {
        Assert.Equal(expected.Length, block.Count);
        var i = 0;
        foreach (var entry in block)
        {
            Assert.Equal(expected[i].Term, entry.Term);
            Assert.Equal(expected[i++].Bytes.ToArray(), entry.Bytes.ToArray());
        }
    }

    private static PeerId Peer(byte value) => PeerId.FromRawUnchecked(Enumerable.Repeat(value, 32).ToArray());

    private static GroupMember Member(JsonElement json) => new(
        PeerId.FromRawUnchecked(Convert.FromHexString(json.GetProperty("peer").GetString()!)),
        Incarnation.FromRaw(Convert.FromHexString(json.GetProperty("incarnation").GetString()!)));

    private static LogCursor Cursor(ulong term, ulong index) => new(new Term(term), new LogIndex(index));
}
