using System.Buffers.Binary;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;

namespace Mosaik.Tests.Groups;

/// <summary>The send queue of a slow bond.</summary>
public sealed class BondQueueTests
{
    private const int MiB = 1024 * 1024;

    [Fact]
    public void Above_16_MiB_entries_are_skipped_and_heartbeats_are_not()
    {
        var (queue, frame) = (new BondQueue(), FrameOf(4 * MiB - SharedFrame.HeaderLength));
        for (var i = 0; i < 5; i++)
            Assert.Equal(BondQueue.Result.Queued, queue.Add(frame, FrameKind.Entries));
        Assert.Equal(BondQueue.Result.Skipped, queue.Add(frame, FrameKind.Entries));
        Assert.Equal(BondQueue.Result.Queued, queue.Add(FrameOf(100), FrameKind.Heartbeat));
        Assert.Equal(BondQueue.Result.Queued, queue.Add(FrameOf(100), FrameKind.Message));

        // Capacity is freed once a frame has been written.
        Assert.Equal([4 * MiB], Take(queue, 1));
        Assert.Equal(BondQueue.Result.Skipped, queue.Add(frame, FrameKind.Entries));
        Assert.Equal([4 * MiB], Take(queue, 1));
        Assert.Equal(BondQueue.Result.Queued, queue.Add(frame, FrameKind.Entries));
    }

    [Fact]
    public void Above_64_MiB_or_65_536_messages_the_queue_is_full()
    {
        var (queue, frame) = (new BondQueue(), FrameOf(8 * MiB));
        for (var i = 0; i < 7; i++)
            Assert.Equal(BondQueue.Result.Queued, queue.Add(frame, FrameKind.Message));
        Assert.Equal(BondQueue.Result.Full, queue.Add(frame, FrameKind.Message));
        Assert.Equal(BondQueue.Result.Skipped, queue.Add(frame, FrameKind.Entries));

        queue = new BondQueue();
        for (var i = 0; i < BondQueue.MaxMessages; i++)
            Assert.Equal(BondQueue.Result.Queued, queue.Add(BondMessage.PingFrame, FrameKind.Message));
        Assert.Equal(BondQueue.Result.Full, queue.Add(BondMessage.PingFrame, FrameKind.Message));
    }

    [Fact]
    public void An_empty_queue_accepts_the_largest_message() =>
        Assert.Equal(BondQueue.Result.Queued, new BondQueue().Add(FrameOf(BondMessage.MaxPayload), FrameKind.Message));

    [Fact]
    public void A_write_dequeues_the_frames_that_fit_and_at_least_one()
    {
        var queue = new BondQueue();
        int[] sizes = [100, 10, 10, 80, 10];
        foreach (var size in sizes)
            queue.Add(FrameOf(size), FrameKind.Message);
        Assert.Equal([104], Take(queue, 50));
        Assert.Equal([14, 14], Take(queue, 50));
        Assert.Equal([84, 14], Take(queue, 1000));
        Assert.True(queue.IsEmpty);
    }

    [Fact]
    public void A_closed_queue_rejects_frames()
    {
        var queue = new BondQueue();
        queue.Add(BondMessage.PingFrame, FrameKind.Message);
        queue.Close();
        Assert.True(queue.IsEmpty);
        Assert.Equal(BondQueue.Result.Closed, queue.Add(BondMessage.PingFrame, FrameKind.Message));
    }

    /// <summary>Dequeues the batch for one write and returns its frame lengths.</summary>
    private static int[] Take(BondQueue queue, int maxBytes)
    {
        var batch = new FrameBatch();
        queue.DequeueBatch(batch, maxBytes);
        var lengths = new List<int>();
        for (var left = batch.Join(); !left.IsEmpty; left = left[lengths[^1]..])
            lengths.Add(SharedFrame.HeaderLength + BinaryPrimitives.ReadInt32BigEndian(left.Span));
        Assert.Equal((lengths.Count, lengths.Sum()), (batch.Count, batch.Length));
        batch.Release();
        return [.. lengths];
    }

    private static SharedFrame FrameOf(int payload)
    {
        var frame = SharedFrame.Rent(payload);
        frame.Seal(payload);
        return frame;
    }
}
