using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Tests.Streams;

/// <summary>Tests the broadcast wire format, and the memory limits of the sender and listener cores.</summary>
public sealed class BroadcastCoreTests
{
    private static readonly PeerId SenderId = SecretKey.FromText("speaker").PeerId;

    [Fact]
    public void Messages_are_written_as_the_protocol_page_says()
    {
        var sender = new BroadcastSenderCore(session: 0x1122334455667788);
        byte[] first = [.. new byte[BroadcastHeader.MessageHeaderLength], 0xAA], second = [.. new byte[BroadcastHeader.MessageHeaderLength], 0xBB];
        sender.Append(first, TimeSpan.Zero);
        sender.Append(second, TimeSpan.FromSeconds(40));
        Assert.Equal("000200000000000000BB", Convert.ToHexString(second));
        Assert.Equal(
            ["010100000000000000" + "28A00000" + "8877665544332211", "020200000000000000" + "E8030000" + "BB"],
            sender.CreatePreamble(TimeSpan.FromSeconds(41), SenderId).Select(Convert.ToHexString));
        Assert.Equal("030200000000000000", Convert.ToHexString(sender.CreateDepartureFrame()));
    }

    [Fact]
    public void Random_bytes_round_trip_or_are_rejected_and_duplicates_are_ignored()
    {
        var (random, listener, read) = (new Random(1), new ListenerCore(), 0);
        for (var i = 0; i < 100_000; i++)
        {
            var bytes = new byte[random.Next(24)];
            for (var at = 0; at < bytes.Length; at++)
                bytes[at] = (byte)random.Next(-2, 5);
            ReadOnlySpan<byte> rest = bytes;
            if (!BroadcastHeader.TryRead(ref rest, out var header))
                continue;
            read++;
            Assert.Equal(bytes, header.Encode(rest));
            if (listener.OnMessage(SenderId, header, predatesListener: false) == ListenerOutput.Message)
                Assert.Equal(ListenerOutput.Nothing, listener.OnMessage(SenderId, header, predatesListener: false));
        }

        Assert.InRange(read, 10_000, 90_000);
    }

    [Fact]
    public void A_sender_replays_at_most_a_mebibyte()
    {
        var sender = new BroadcastSenderCore(1);
        for (var i = 0; i < 10; i++)
            sender.Append(new byte[300_000], TimeSpan.Zero);
        Assert.Equal(1 + 3, sender.CreatePreamble(TimeSpan.Zero, SenderId).Count);
        sender.Append(new byte[2_000_000], TimeSpan.Zero);
        Assert.Single(sender.CreatePreamble(TimeSpan.Zero, SenderId));
    }

    [Theory, InlineData(1, false), InlineData(2, true)]
    public void A_restarted_sender_numbers_from_one(ulong session, bool isDelivered)
    {
        var listener = new ListenerCore();
        listener.OnMessage(SenderId, new BroadcastHeader(BroadcastFrameKind.Opening, 5, default, 1), predatesListener: true);
        listener.OnDisconnected(SenderId);
        listener.OnMessage(SenderId, new BroadcastHeader(BroadcastFrameKind.Opening, 0, default, session), predatesListener: false);
        Assert.Equal(isDelivered ? ListenerOutput.Message : ListenerOutput.Nothing, listener.OnMessage(SenderId, new BroadcastHeader(BroadcastFrameKind.Replay, 1), predatesListener: false));
    }

    [Theory, InlineData(5, false), InlineData(6, true)]
    public void A_departure_reveals_whether_the_last_messages_were_missed(ulong last, bool isGap)
    {
        var listener = new ListenerCore();
        listener.OnMessage(SenderId, new BroadcastHeader(BroadcastFrameKind.Opening, 5), predatesListener: true);
        Assert.Equal(isGap ? ListenerOutput.Gap : ListenerOutput.Nothing, listener.OnMessage(SenderId, new BroadcastHeader(BroadcastFrameKind.Departure, last), predatesListener: false));
    }

    [Theory]
    [InlineData(ListenerCore.MaxDisconnectedSenders - 1, false), InlineData(ListenerCore.MaxDisconnectedSenders, true)]
    public void The_oldest_disconnected_sender_is_evicted_and_then_causes_a_gap(int others, bool isGap)
    {
        var (listener, opening) = (new ListenerCore(), new BroadcastHeader(BroadcastFrameKind.Opening, 5));
        foreach (var peer in Enumerable.Range(0, others).Select(static i => SecretKey.FromText($"{i}").PeerId).Prepend(SenderId))
        {
            listener.OnMessage(peer, opening, predatesListener: true);
            Assert.Equal(ListenerOutput.Gap, listener.OnDisconnected(peer));
        }

        Assert.Equal(isGap ? ListenerOutput.Gap : ListenerOutput.Nothing, listener.OnMessage(SenderId, opening, predatesListener: false));
    }
}
