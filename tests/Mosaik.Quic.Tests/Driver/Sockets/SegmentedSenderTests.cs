using System.Net.Sockets;
using Mosaik.Quic.Driver.Sockets;

namespace Mosaik.Quic.Tests.Driver.Sockets;

public sealed class SegmentedSenderTests
{
    [Fact]
    public void Sets_the_segment_size_only_when_it_changes()
    {
        var sender = new FakeSender();
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[3600], 1200));
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[3000], 1200));
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[2800], 1400));
        Assert.Equal(["segment 1200", "send 3600", "send 3000", "segment 1400", "send 2800"], sender.Calls);
    }

    [Fact]
    public void A_longer_single_datagram_is_not_split()
    {
        var sender = new FakeSender();
        sender.Send(new byte[2400], 1200);
        sender.Send(new byte[1200], 1200);
        sender.Send(new byte[1452], 1452);
        sender.Send(new byte[1452], 1452);
        Assert.Equal(["segment 1200", "send 2400", "send 1200", "segment 0", "send 1452", "send 1452"], sender.Calls);
    }

    [Fact]
    public void Batches_are_limited_by_segments_and_bytes()
    {
        var sender = new FakeSender();
        sender.Send(new byte[40 * 1200], 1200);
        Assert.Equal(["segment 1200", "send 38400", "send 9600"], sender.Calls);
        sender.Calls.Clear();
        sender.Send(new byte[20 * 9000], 9000);
        Assert.Equal(["segment 9000", "send 54000", "send 54000", "send 54000", "send 18000"], sender.Calls);
    }

    [Theory]
    [InlineData(SocketError.SocketError)]
    [InlineData(SocketError.InvalidArgument)]
    public void A_refused_batch_is_sent_one_by_one(SocketError error)
    {
        var sender = new FakeSender { SegmentedError = error };
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[3000], 1200));
        Assert.Equal(["segment 1200", "send 3000", "segment 0", "send 1200", "send 1200", "send 600"], sender.Calls);
        Assert.Equal(3, sender.SegmentationFallbacks);
        Assert.Equal(SegmentedSender.MaxSegmentsPerCall, sender.MaxSegments);
    }

    [Fact]
    public void Segmentation_is_disabled_if_no_batch_ever_succeeds()
    {
        var sender = new FakeSender { SegmentedError = SocketError.SocketError };
        for (var i = 0; i < SegmentedSender.MaxRejections; i++)
        {
            Assert.Equal(SegmentedSender.MaxSegmentsPerCall, sender.MaxSegments);
            Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[2400], 1200));
        }
        Assert.Equal(1, sender.MaxSegments);
        Assert.Contains("lost SocketError", sender.Calls);
        sender.Calls.Clear();
        sender.Send(new byte[2400], 1200);
        Assert.Equal(["send 1200", "send 1200"], sender.Calls);
    }

    [Theory]
    [InlineData(SocketError.SocketError)]
    [InlineData(SocketError.InvalidArgument)]
    [InlineData(SocketError.MessageSize)]
    public void A_route_without_segmentation_works_and_does_not_disable_it_for_others(SocketError error)
    {
        var sender = new FakeSender();
        sender.Send(new byte[2904], 1452);
        sender.ErrorWhileSegmenting = error;
        sender.Calls.Clear();
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[100], 100));
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[100], 100));
        Assert.Equal(["send 100", "segment 0", "send 100", "send 100"], sender.Calls);
        if (error != SocketError.MessageSize) // for a batch, this error means that its datagrams are too large
        {
            for (var i = 0; i < 2 * SegmentedSender.MaxRejections; i++)
                Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[2400], 1200));
        }

        sender.ErrorWhileSegmenting = SocketError.Success;
        sender.Calls.Clear();
        sender.Send(new byte[2904], 1452);
        Assert.Equal(["segment 1452", "send 2904"], sender.Calls);
    }

    [Fact]
    public void A_system_without_the_option_sends_one_by_one()
    {
        var sender = new FakeSender { RefusesOption = true };
        Assert.Equal(DatagramSendResult.Sent, sender.Send(new byte[2400], 1200));
        Assert.Equal(["segment 1200", "lost ProtocolOption", "send 1200", "send 1200"], sender.Calls);
    }

    [Theory]
    [InlineData(SocketError.WouldBlock, DatagramSendResult.WouldBlock)]
    [InlineData(SocketError.TimedOut, DatagramSendResult.WouldBlock)]
    [InlineData(SocketError.NoBufferSpaceAvailable, DatagramSendResult.WouldBlock)]
    [InlineData(SocketError.MessageSize, DatagramSendResult.TooLarge)]
    [InlineData(SocketError.NetworkUnreachable, DatagramSendResult.Unreachable)]
    [InlineData(SocketError.AccessDenied, DatagramSendResult.Unreachable)]
    public void Socket_errors_map_to_send_results(SocketError error, DatagramSendResult expected)
    {
        var sender = new FakeSender { Error = error };
        Assert.Equal(expected, sender.Send(new byte[1200], 1200));
        Assert.Equal(expected, sender.Send(new byte[2400], 1200));
        Assert.Equal(SegmentedSender.MaxSegmentsPerCall, sender.MaxSegments);
    }

    private sealed class FakeSender() : SegmentedSender(supportsSegmentation: true)
    {
        private int _segment;

        public List<string> Calls { get; } = [];

        public SocketError Error { get; init; }

        public SocketError SegmentedError { get; init; }

        /// <summary>The error that every send returns while a segment size is set.</summary>
        public SocketError ErrorWhileSegmenting { get; set; }

        public bool RefusesOption { get; init; }

        protected override SocketError SendRaw(ReadOnlySpan<byte> payload)
        {
            Calls.Add($"send {payload.Length}");
            return Error != SocketError.Success ? Error
                : _segment != 0 && ErrorWhileSegmenting != SocketError.Success ? ErrorWhileSegmenting
                : _segment != 0 && payload.Length > _segment ? SegmentedError
                : SocketError.Success;
        }

        protected override bool TrySetSegmentSize(int size)
        {
            Calls.Add($"segment {size}");
            if (RefusesOption)
                return false;
            _segment = size;
            return true;
        }

        protected override void OnSegmentationDisabled(SocketError error) => Calls.Add($"lost {error}");
    }
}
