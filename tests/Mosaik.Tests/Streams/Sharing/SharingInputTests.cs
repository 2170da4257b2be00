using System.Buffers;
using CsCheck;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;
using Mosaik.Tests.Discovery;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>The wire format of shared subscriptions, and bad input from applications and peers.</summary>
public sealed class SharingInputTests : IDisposable
{
    private static readonly StreamId Stream = "readings";
    private static readonly SharingRequest Request = new("alerts", "Device", Window: 2, MaxMessageBytes: 1000, Criteria.Default);
    private readonly StreamWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_vectors_of_the_protocol_page_hold()
    {
        Assert.Equal("06616c657274730106446576696365" + "02e807" + "01", Convert.ToHexStringLower(Request.Encode()));
        Assert.Equal(Request, SharingRequest.Decode(Request.Encode()));
        var key = KeySelector<Reading>.TryCreate("Device")!.GetHash(new Reading(7, 1)); // the property exists
        var member = Rendezvous.HashMember(PeerId.Parse("58" + new string('6', 62)));
        Assert.Equal("afc1a47a4d24d160 bc3719d8191a8204 b3e40a84bfe9d488", $"{key:x16} {member:x16} {Rendezvous.GetScore(key, member):x16}");

        var frames = new ArrayBufferWriter<byte>();
        SharingWire.WriteNotice(frames, ProducerFrame.NewGeneration);
        SharingWire.WriteMessage(frames, slot: 5, key: 0x0807060504030201, [0x0e, 0x02], maxBytes: 2);
        Assert.Equal("0000000102" + "0000000f" + "00050000000102030405060708" + "0e02", Convert.ToHexStringLower(frames.WrittenSpan));
        Assert.Equal("000500000006000080", Convert.ToHexStringLower(SharingWire.EncodeSlots(MemberFrame.Acknowledgement, [5, 6 | SharingWire.SkippedFlag])));
    }

    [Fact]
    public void A_join_moves_about_one_nth_of_the_keys()
    {
        var members = Enumerable.Range(0, 10).Select(static i => Rendezvous.HashMember(SecretKey.FromText($"member {i}").PeerId)).ToArray();
        var selector = KeySelector<int>.TryCreate("")!; // every type is its own key
        var owners = Enumerable.Range(0, 20_000).Select(selector.GetHash).Select(key => members.MaxBy(member => Rendezvous.GetScore(key, member)));
        Assert.All(owners.CountBy(static owner => owner), static share => Assert.InRange(share.Value, 1800, 2200));
    }

    [Fact]
    public void Random_bytes_never_make_a_parser_throw() => Gen.Byte[0, 7].Array[0, 40].ForAll(static bytes =>
    {
        Assert.True(SharingRequest.Decode(bytes) is null or { Window: > 0, Name.Length: > 0 });
        Assert.True(!SharingWire.TryReadHeader(bytes, out _, out var slot, out _) || slot < SharingWire.SkippedFlag);
        Assert.True(!SharingWire.TryReadSlots(bytes, out _, out var count) || bytes.Length == 1 + (4 * count));
    });

    [Fact]
    public void Invalid_options_fail_the_call() => _world.Run(async () =>
    {
        var (node, valid) = (await _world.StartAsync(), SharingWorld.Keyed);
        (SharedSubscriptionOptions<Reading> Options, string Property)[] cases =
        [
            (valid with { Name = "" }, "Name"), (valid with { Name = "a\nb" }, "Name"), (valid with { Name = new string('é', 65) }, "Name"),
            (valid with { Concurrency = 0 }, "Concurrency"), (valid with { MaxAttempts = -1 }, "MaxAttempts"),
            (valid with { Timeout = TimeSpan.Zero }, "Timeout"),
            (valid with { Key = static r => r.Device % 4 }, "Key"), (valid with { Key = static r => new { r.Device, r.Number } }, "Key"),
            (valid with { Consumer = new() { MaxProducers = 1 } }, "MaxProducers"),
            (valid with { Consumer = new() { QueueFullMode = QueueFullMode.DropOldest } }, "QueueFullMode"),
            (valid with { Consumer = new() { Criteria = Criteria.Default.WhereEqual("Room", 1) } }, "Criteria"),
        ];
        foreach (var (options, property) in cases)
            Assert.Equal(property, Assert.Throws<MosaikConfigurationException>(() => Start(options)).Property);
        Assert.Throws<MosaikConfigurationException>(() => new SharedSubscriptionOptions<Hidden> { Name = "a", Key = static h => h.Secret }.Validate());
        Start(valid);
        Assert.Contains("already runs a member", Assert.Throws<InvalidOperationException>(() => Start(valid)).Message, StringComparison.Ordinal);

        void Start(SharedSubscriptionOptions<Reading> options) => _ = node.Streams.ProcessAsync(Stream, static (_, _) => Task.CompletedTask, options);
    });

    [Fact]
    public void A_key_that_is_renamed_and_made_nullable_keeps_its_name_and_hash()
    {
        Assert.Equal("Device", KeySelector<RenamedReading>.GetWireName("Sensor"));
        Assert.Equal(KeySelector<Reading>.TryCreate("Device")?.GetHash(new Reading(7, 1)), KeySelector<RenamedReading>.TryCreate("Device")?.GetHash(new RenamedReading(7)));
    }

    [Fact]
    public void A_key_that_cannot_be_encoded_is_logged_once_and_its_messages_are_delivered()
    {
        using var world = new SharingWorld();
        world.Run(async () =>
        {
            var node = await world.StartNodeAsync();
            var producer = node.Streams.Produce(Stream, new ProducerOptions<Broken>());
            _ = node.Streams.ProcessAsync<Broken>(Stream, static (_, _) => Task.CompletedTask, new() { Name = "alerts", Key = static b => b.Room });
            for (var i = 0; i < 3; i++)
            {
                await producer.WriteAsync(new Broken(i));
                await producer.FlushAsync();
                await world.DelayAsync(1);
            }

            Assert.Contains("cannot be read", world.SingleLine(3409), StringComparison.Ordinal);
        });
    }

    [Fact]
    public void Each_null_key_has_its_own_hash()
    {
        var selector = KeySelector<Hidden>.TryCreate("Room")!;
        Assert.NotEqual(selector.GetHash(new Hidden(null)), selector.GetHash(new Hidden(null)));
    }

    [Theory]
    [InlineData("0009000000"), InlineData("000000000000000000"), InlineData("0109000000"), InlineData("0200000000"), InlineData("000000"), InlineData("oversized")]
    [InlineData("020400000001000000"), InlineData("020000000000000000"), InlineData("0309000000"), InlineData("0409000000"), InlineData("0500000000"), InlineData("06")]
    public void A_malformed_acknowledgement_closes_only_that_link(string frame) => _world.Run(async () =>
    {
        var (node, honest) = (await _world.StartAsync(), await _world.StartAsync());
        var producer = node.Streams.Produce<Reading>(Stream);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        var (connection, stream) = await raw.OpenAsync(node);
        await stream.WriteAsync(Handshake(Request.Encode()));
        await producer.WriteAsync(new Reading(1, 1));
        await producer.WriteAsync(new Reading(1, 2));
        await _world.DelayAsync(1);
        await stream.WriteAsync(RawPeer.Frame(frame == "oversized" ? new byte[SharingWire.MaxMemberFrameBytes + 4] : Convert.FromHexString(frame)));
        Assert.Equal(CloseCode.ProtocolViolation, (await _world.WithinAsync(connection.WaitClosedAsync())).RemoteCode);

        List<int> handled = [];
        _ = honest.Streams.ProcessAsync(Stream, (message, _) => Task.FromResult(Add(message)), SharingWorld.Keyed);
        await _world.SyncAsync(node, honest);
        await _world.WithinAsync(producer.FlushAsync());
        Assert.Equal(2, handled[^1]);

        bool Add(StreamMessage<Reading> message)
        {
            handled.Add(message.Value.Number);
            return true;
        }
    });

    [Fact]
    public void A_malformed_or_oversized_request_is_refused() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        node.Streams.Produce<Reading>(Stream);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        byte[][] requests =
        [
            [], Request.Encode()[..^2], (Request with { Window = 0 }).Encode(), (Request with { Name = "\u001b[2J" }).Encode(),
            (Request with { Name = new string('a', 129) }).Encode(), (Request with { Key = new string('a', 5000) }).Encode(),
        ];
        foreach (var request in requests)
            Assert.Equal(CloseCode.ProtocolViolation, await raw.SendAsync(node, Handshake(request)));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_member_closes_a_link_that_exceeds_the_window_or_has_an_unknown_frame(bool isUnknown) => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var options = SharingWorld.Keyed with { Consumer = new() { QueueSize = 2 } };
        _ = node.Streams.ProcessAsync(Stream, (_, _) => _world.DelayAsync(100), options);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node, Stream);
        var (connection, stream) = await raw.AcceptAsync();
        var frames = new ArrayBufferWriter<byte>();
        frames.Write(RawStreamPeer.Handshake(_world.Id, Stream));
        for (var slot = 0; slot < (isUnknown ? 1 : 3); slot++)
            SharingWire.WriteMessage(frames, slot, key: 1, [2, 2], maxBytes: 2);
        if (isUnknown)
            SharingWire.WriteNotice(frames, (ProducerFrame)9);
        await stream.WriteAsync(frames.WrittenMemory);
        Assert.Equal(CloseCode.ProtocolViolation, (await _world.WithinAsync(connection.WaitClosedAsync())).RemoteCode);
    });

    private byte[] Handshake(byte[] request) => RawPeer.Frame(new StreamHandshake(SharingRequest.GetHandshakeId(_world.Id), Stream).Encode(request));

    public sealed record RenamedReading([FormerName("Device")] int? Sensor);

    public sealed record Broken(int Number)
    {
        public string Room => throw new InvalidOperationException($"Reading {Number} has no room.");
    }

    public sealed record Hidden(string? Room)
    {
        internal int Secret => Room?.Length ?? 0;
    }
}
