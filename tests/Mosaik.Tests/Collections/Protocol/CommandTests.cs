using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Every command is encoded as in the computed test vectors and in the recordings of Rust nodes.</summary>
public sealed class CommandTests
{
    private static readonly SnapshotRequest Request = new(
        PeerId.FromRaw(Enumerable.Repeat((byte)0x22, 32).ToArray()),
        new DateTimeOffset(2026, 1, 2, 3, 4, 5, 678, TimeSpan.Zero));

    private static readonly Dictionary<(string Kind, string Operation), byte[]> Encoded = new()
    {
        [("Map", "Clear()")] = MapCommands<string, ulong>.EncodeClear(default),
        [("Map", "Set(\"a\", 300)")] = MapCommands<string, ulong>.EncodeSet(new("a", 300)),
        [("Map", "CompareExchange(\"a\", none, 1)")] = Exchange("a", default, 1),
        [("Map", "CompareExchange(\"a\", 1, 300)")] = Exchange("a", 1, 300),
        [("Map", "CompareExchange(\"a\", 300, none)")] = Exchange("a", 300, default),
        [("Map", "CompareExchange(\"a\", none, none)")] = Exchange("a", default, default),
        [("Map", "Remove(\"a\")")] = MapCommands<string, ulong>.EncodeRemove("a"),
        [("Map", "RemoveMany([\"a\", \"bc\"])")] = MapCommands<string, ulong>.EncodeRemoveMany(["a", "bc"]),
        [("Map", "SetMany([(\"a\", 1), (\"b\", 2)])")] = MapCommands<string, ulong>.EncodeSetMany([new("a", 1), new("b", 2)]),
        [("Vec", "Clear()")] = VecCommands<ulong>.EncodeClear(default),
        [("Vec", "Swap(0, 300)")] = VecCommands<ulong>.EncodeSwap((0, 300)),
        [("Vec", "Insert(2, 25)")] = VecCommands<ulong>.EncodeInsert((2, 25)),
        [("Vec", "PushBack(300)")] = VecCommands<ulong>.EncodePushBack(300),
        [("Vec", "PushFront(1)")] = VecCommands<ulong>.EncodePushFront(1),
        [("Vec", "PopBack()")] = VecCommands<ulong>.EncodePopBack(default),
        [("Vec", "PopFront()")] = VecCommands<ulong>.EncodePopFront(default),
        [("Vec", "RemoveAt(128)")] = VecCommands<ulong>.EncodeRemoveAt(128),
        [("Vec", "Truncate(10)")] = VecCommands<ulong>.EncodeTruncate(10),
        [("Vec", "PushBackMany([1, 2, 300])")] = VecCommands<ulong>.EncodePushBackMany([1, 2, 300]),
        [("Set", "Clear()")] = SetCommands<string>.EncodeClear(default),
        [("Set", "Add(\"node-1\")")] = SetCommands<string>.EncodeAdd("node-1"),
        [("Set", "Remove(\"node-1\")")] = SetCommands<string>.EncodeRemove("node-1"),
        [("Set", "RemoveMany([\"a\", \"b\"])")] = SetCommands<string>.EncodeRemoveMany(["a", "b"]),
        [("Set", "AddMany([\"a\", \"b\"])")] = SetCommands<string>.EncodeAddMany(["a", "b"]),
        [("Register", "Write(\"v1\")")] = RegisterCommands<string>.EncodeWrite("v1"),
        [("Register", "CompareExchange(\"v1\", \"v2\")")] = Exchanges.OfRegister<string>("v1", "v2"),
        [("Register", "CompareExchange(none, \"x\")")] = Exchanges.OfRegister<string>(default, "x"),
        [("Register", "CompareExchange(\"x\", none)")] = Exchanges.OfRegister<string>("x", default),
        [("Register", "CompareExchange(none, none)")] = Exchanges.OfRegister<string>(default, default),
        [("Register", "Clear()")] = RegisterCommands<string>.EncodeClear(default),
        [("Once", "Write(\"genesis\")")] = OnceCommands<string>.EncodeWrite("genesis"),
        [("PriorityQueue", "Clear()")] = QueueCommands<ulong, string, ulong>.EncodeClear(default),
        [("PriorityQueue", "Set(100, \"k\", 7)")] = QueueCommands<ulong, string, ulong>.EncodeSet(new(100, "k", 7)),
        [("PriorityQueue", "SetMany([(100, \"a\", 1), (200, \"b\", 2)])")] =
            QueueCommands<ulong, string, ulong>.EncodeSetMany([new(100, "a", 1), new(200, "b", 2)]),
        [("PriorityQueue", "UpdatePriority(\"k\", 150)")] = QueueCommands<ulong, string, ulong>.EncodeUpdatePriority(("k", 150)),
        [("PriorityQueue", "UpdateValue(\"k\", 8)")] = QueueCommands<ulong, string, ulong>.EncodeUpdateValue(("k", 8)),
        [("PriorityQueue", "CompareExchangeValue(\"k\", 7, 9)")] = Exchanges.OfQueue("k", 7, 9),
        [("PriorityQueue", "CompareExchangeValue(\"k\", 9, none)")] =
            Exchanges.OfQueue("k", 9, default),
        [("PriorityQueue", "Remove(\"k\")")] = QueueCommands<ulong, string, ulong>.EncodeRemove("k"),
        [("PriorityQueue", "RemoveMany([\"a\", \"b\"])")] = QueueCommands<ulong, string, ulong>.EncodeRemoveMany(["a", "b"]),
        [("PriorityQueue", "RemoveRange(Below(25))  [..25]")] = Range(PriorityRange.Below(25UL)),
        [("PriorityQueue", "RemoveRange(AtMost(25))  [..=25]")] = Range(PriorityRange.AtMost(25UL)),
        [("PriorityQueue", "RemoveRange(AtLeast(45))  [45..]")] = Range(PriorityRange.AtLeast(45UL)),
        [("PriorityQueue", "RemoveRange(Above(45))  [start excluded]")] = Range(PriorityRange.Above(45UL)),
        [("PriorityQueue", "RemoveRange(Between(20, 40))  [20..40]")] = Range(PriorityRange.Between(20UL, 40UL)),
        [("PriorityQueue", "RemoveRange(Between(20, 40, inclusiveHigh: true))  [20..=40]")] =
            Range(PriorityRange.Between(20UL, 40UL, inclusiveHigh: true)),
        [("PriorityQueue", "RemoveRange(All)  [..]")] = Range(PriorityRange.All<ulong>()),
    };

    public static TheoryData<string, string> Recorded => new()
    {
        { "CompareExchange(\"v1\", \"v2\")", Hex(Exchanges.OfRegister<string>("v1", "v2")) },
        { "Insert(\"zoe\", 300)", Hex(MapCommands<string, ulong>.EncodeSet(new("zoe", 300))) },
        { "Remove(\"alice\")", Hex(MapCommands<string, ulong>.EncodeRemove("alice")) },
        { "CompareExchange(\"bob\", 1, 2)", Hex(Exchange("bob", 1, 2)) },
        { "Extend([(\"x\", 1), (\"y\", 2)])", Hex(MapCommands<string, ulong>.EncodeSetMany([new("x", 1), new("y", 2)])) },
        { "PushFront(7)", Hex(VecCommands<ulong>.EncodePushFront(7)) },
        { "Insert(1, 8)", Hex(VecCommands<ulong>.EncodeInsert((1, 8))) },
        { "Swap(0, 1)", Hex(VecCommands<ulong>.EncodeSwap((0, 1))) },
        { "PopBack()", Hex(VecCommands<ulong>.EncodePopBack(default)) },
        { "PopFront()", Hex(VecCommands<ulong>.EncodePopFront(default)) },
        { "Remove(2)", Hex(VecCommands<ulong>.EncodeRemoveAt(2)) },
        { "Truncate(3)", Hex(VecCommands<ulong>.EncodeTruncate(3)) },
        { "Extend([1, 2, 3])", Hex(VecCommands<ulong>.EncodePushBackMany([1, 2, 3])) },
        { "Remove(3)", Hex(SetCommands<ulong>.EncodeRemove(3)) },
        { "Extend([100, 101])", Hex(SetCommands<ulong>.EncodeAddMany([100, 101])) },
    };

    public static TheoryData<string, string> Computed =>
        [.. CollectionVectors.Computed.GetProperty("commands").EnumerateArray().Select(v => (v.Text("kind"), v.Text("operation")))];

    [Theory, MemberData(nameof(Computed))]
    public void A_command_has_the_computed_bytes(string kind, string operation)
    {
        var vector = CollectionVectors.Computed.GetProperty("commands").EnumerateArray()
            .Single(v => v.Text("kind") == kind && v.Text("operation") == operation);
        var core = CollectionVectors.CoreOf(vector.Text("types"));
        var command = operation.StartsWith("TakeSnapshot", StringComparison.Ordinal) ? core.Encode(Request) : Encoded[(kind, operation)];
        Assert.Equal(vector.Text("command"), Hex(command));
        Assert.Equal(operation.StartsWith("TakeSnapshot", StringComparison.Ordinal) ? Request : null, core.Apply(command));
    }

    [Theory, MemberData(nameof(Recorded))]
    public void A_command_has_the_recorded_bytes(string operation, string command)
    {
        var recorded = CollectionVectors.Live.GetProperty("commands").EnumerateArray()
            .Single(v => v.Text("operation") == operation);
        Assert.Equal(command, Hex(EntryOf(recorded.Hex("appendEntries"))));
        Assert.True(CollectionVectors.CoreOf(recorded.Text("type")).IsWellFormed(Convert.FromHexString(command)));
    }

    [Fact]
    public void Clearing_has_the_recorded_bytes()
    {
        foreach (var recorded in CollectionVectors.Live.GetProperty("commands").EnumerateArray()
            .Where(v => v.Text("operation") == "Clear()"))
        {
            var expected = recorded.Text("type").StartsWith("Cell", StringComparison.Ordinal)
                ? RegisterCommands<string>.EncodeClear(default)
                : MapCommands<string, ulong>.EncodeClear(default);
            Assert.Equal(expected, EntryOf(recorded.Hex("appendEntries")));
        }
    }

    [Fact]
    public void The_recorded_request_of_a_snapshot_is_understood()
    {
        var exchange = CollectionVectors.Live.GetProperty("mapExchange").EnumerateArray().ToArray();
        var command = EntryOf(exchange[1].Hex("message"));
        var core = CollectionVectors.CoreOf("Map<string, ulong>");
        var request = Assert.NotNull(core.Apply(command));
        Assert.Equal(CollectionVectors.Live.GetProperty("nodes")[1].Text("peerId"), request.Requester.ToString());
        Assert.Equal(2026, request.RequestedAt.Year);
    }

    [Theory, MemberData(nameof(Computed))]
    public void A_command_cut_short_is_refused(string kind, string operation)
    {
        var vector = CollectionVectors.Computed.GetProperty("commands").EnumerateArray()
            .Single(v => v.Text("kind") == kind && v.Text("operation") == operation);
        var core = CollectionVectors.CoreOf(vector.Text("types"));
        var command = vector.Hex("command");
        Assert.True(core.IsWellFormed(command));
        Assert.True(core.IsWellFormed([.. command, 0xFF])); // trailing bytes are ignored
        for (var length = 0; length < command.Length; length++)
        {
            Assert.False(core.IsWellFormed(command.AsSpan(0, length)));
            Assert.Throws<InvalidDataException>(() => core.Apply(command.AsMemory(0, length)));
        }

        Assert.False(core.IsWellFormed([(byte)(core.SnapshotCommandTag + 1), .. command[1..]]));
    }

    private static byte[] Exchange(string key, Optional<ulong> expected, Optional<ulong> replacement) =>
        Exchanges.OfMap(key, expected, replacement);

    private static byte[] Range(PriorityRange<ulong> range) => QueueCommands<ulong, string, ulong>.EncodeRemoveRange(range);

    private static string Hex(byte[] bytes) => Convert.ToHexStringLower(bytes);

    private static byte[] EntryOf(byte[] message)
    {
        Assert.True(AppendEntries.TryRead(message.AsMemory(1), supportsExtensions: false, out var append));
        var entries = append.Entries.GetEnumerator();
        Assert.True(entries.MoveNext());
        return entries.Current.Bytes.ToArray();
    }
}
