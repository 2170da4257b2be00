using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Tests.Streams;

/// <summary>Tests the broadcast wire format, and the memory limits of the sender and listener cores.</summary>
public sealed class BroadcastCoreTests
{
    private static readonly PeerId Speaker = SecretKey.FromText("speaker").PeerId;

    [Fact]
    public void Messages_are_written_as_the_protocol_page_says()
    {
        var speaker = new BroadcastSenderCore(session: 0x1122334455667788);
        byte[] first = [.. new byte[BroadcastHeader.DatumLength], 0xAA], second = [.. new byte[BroadcastHeader.DatumLength], 0xBB];
        speaker.Append(first, TimeSpan.Zero);
        speaker.Append(second, TimeSpan.FromSeconds(40));
        Assert.Equal("000200000000000000BB", Convert.ToHexString(second));
        Assert.Equal(
            ["010100000000000000" + "28A00000" + "8877665544332211", "020200000000000000" + "E8030000" + "BB"],
            speaker.Open(TimeSpan.FromSeconds(41)).Select(Convert.ToHexString));
        Assert.Equal("030200000000000000", Convert.ToHexString(speaker.Close()));
    }

    [Fact]
    public void Any_bytes_are_read_or_refused_and_any_header_is_judged()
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
            if (listener.OnMessage(Speaker, header, predatesListener: false) == ListenerOutput.Datum)
                Assert.Equal(ListenerOutput.Nothing, listener.OnMessage(Speaker, header, predatesListener: false));
        }

        Assert.InRange(read, 10_000, 90_000);
    }

    [Fact]
    public void A_speaker_repeats_no_more_than_a_mebibyte()
    {
        var speaker = new BroadcastSenderCore(1);
        for (var i = 0; i < 10; i++)
            speaker.Append(new byte[300_000], TimeSpan.Zero);
        Assert.Equal(1 + 3, speaker.Open(TimeSpan.Zero).Count);
        speaker.Append(new byte[2_000_000], TimeSpan.Zero);
        Assert.Single(speaker.Open(TimeSpan.Zero));
    }

    [Theory, InlineData(1, false), InlineData(2, true)]
    public void A_speaker_that_has_started_again_counts_from_one(ulong session, bool isHeard)
    {
        var listener = new ListenerCore();
        listener.OnMessage(Speaker, new BroadcastHeader(BroadcastFrameKind.Opening, 5, default, 1), predatesListener: true);
        listener.OnEnded(Speaker);
        listener.OnMessage(Speaker, new BroadcastHeader(BroadcastFrameKind.Opening, 0, default, session), predatesListener: false);
        Assert.Equal(isHeard ? ListenerOutput.Datum : ListenerOutput.Nothing, listener.OnMessage(Speaker, new BroadcastHeader(BroadcastFrameKind.Replay, 1), predatesListener: false));
    }

    [Theory, InlineData(5, false), InlineData(6, true)]
    public void A_farewell_tells_whether_the_last_words_were_missed(ulong last, bool isGap)
    {
        var listener = new ListenerCore();
        listener.OnMessage(Speaker, new BroadcastHeader(BroadcastFrameKind.Opening, 5), predatesListener: true);
        Assert.Equal(isGap ? ListenerOutput.Gap : ListenerOutput.Nothing, listener.OnMessage(Speaker, new BroadcastHeader(BroadcastFrameKind.Departure, last), predatesListener: false));
    }

    [Theory]
    [InlineData(ListenerCore.MaxDisconnected - 1, false), InlineData(ListenerCore.MaxDisconnected, true)]
    public void Of_speakers_that_were_lost_the_earliest_is_forgotten_which_errs_towards_a_gap(int others, bool isGap)
    {
        var (listener, opening) = (new ListenerCore(), new BroadcastHeader(BroadcastFrameKind.Opening, 5));
        foreach (var peer in Enumerable.Range(0, others).Select(static i => SecretKey.FromText($"{i}").PeerId).Prepend(Speaker))
        {
            listener.OnMessage(peer, opening, predatesListener: true);
            Assert.Equal(ListenerOutput.Gap, listener.OnEnded(peer));
        }

        Assert.Equal(isGap ? ListenerOutput.Gap : ListenerOutput.Nothing, listener.OnMessage(Speaker, opening, predatesListener: false));
    }
}
