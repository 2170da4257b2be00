using Mosaik.Networking.Frames;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

/// <summary>
/// Tests inline writes, in which a sender writes in place of the idle writer loop: writes never overlap, and no message is lost.
/// </summary>
public sealed class FanOutInlineWriteTests
{
    private static readonly FramePool Frames = new();
    private static readonly TimeSpan Later = TimeSpan.FromMilliseconds(1);

    private readonly FanOutCore _core = new(8, long.MaxValue / 4, LagPolicy.Disconnect, Timeout.InfiniteTimeSpan);
    private readonly Owner _owner = new();
    private readonly Backlog _backlog;

    public FanOutInlineWriteTests()
    {
        _backlog = _core.Add(_owner);
        Assert.Equal(0, Take());
    }

    [Fact]
    public void After_an_idle_period_the_sender_writes_inline()
    {
        Publish();
        Assert.Equal(1, _owner.Wakes);
        Assert.Equal(1, BeginInlineWrite(Later));
        Assert.Equal(1, _backlog.Count); // not accepted by the transport yet
        Assert.False(_core.OnBatchWritten(_backlog, Later));
        Publish();
        Assert.Equal(2, _owner.Wakes); // the backlog is idle again, so the writer is woken
    }

    [Fact]
    public void An_inline_write_is_exclusive_and_leaves_later_messages_to_the_writer()
    {
        Publish();
        Assert.Equal(1, BeginInlineWrite(Later));
        Publish();
        Assert.Equal(1, _owner.Wakes);
        Assert.Equal(Backlog.InlineWritePending, Take());
        Assert.Equal(0, BeginInlineWrite(Later * 2));
        Assert.True(_core.OnBatchWritten(_backlog, Later)); // the sender wakes the writer
        Assert.Equal(1, Take());
    }

    [Fact]
    public void Short_bursts_are_written_inline_and_sustained_load_goes_to_the_writer()
    {
        var inARow = 0;
        while (TryWrite(Later))
            Assert.InRange(++inARow, 1, 20);
        Assert.InRange(inARow, 5, 20);
        Assert.Equal(1, Take());
        _core.OnBatchWritten(_backlog, Later);
        Assert.Equal(0, Take());
        var now = Later * 2;
        for (var i = 0; i < 1000; i++, now += TimeSpan.FromMicroseconds(20))
            Assert.True(TryWrite(now));
        for (var i = 0; i < 100; i++, now += TimeSpan.FromMicroseconds(5))
            if (!TryWrite(now))
                return;
        Assert.Fail("a fast sender is never relieved");
    }

    [Theory]
    [InlineData(1, 1, 0), InlineData(8 * 1024, 0, 1)]
    public void PreferInlineWrite_writes_inline_or_wakes_the_writer(int size, int writes, int wakes)
    {
        Publish(size, inlineAt: Later);
        Assert.Equal((writes, wakes), (_owner.InlineWrites, _owner.Wakes));
    }

    [Fact]
    public void A_busy_writer_prevents_inline_writes()
    {
        Publish();
        Assert.Equal(1, Take());
        Assert.Equal(0, BeginInlineWrite(Later));
    }

    [Fact]
    public void A_large_datum_is_left_to_the_writer()
    {
        Publish(8 * 1024);
        Assert.Equal(0, BeginInlineWrite(Later));
        Assert.Equal(1, Take());
    }

    [Fact]
    public void A_writer_retires_after_an_inline_write_and_allows_no_more()
    {
        Publish();
        Assert.Equal(1, BeginInlineWrite(Later));
        Assert.False(_backlog.TryStopWriter());
        _core.OnBatchWritten(_backlog, Later);
        Assert.True(_backlog.TryStopWriter());
        Publish();
        Assert.Equal(0, BeginInlineWrite(Later * 2));
    }

    /// <summary>Publishes a message and tries to write it inline.</summary>
    private bool TryWrite(TimeSpan now)
    {
        Publish();
        if (BeginInlineWrite(now) == 0)
            return false;
        return !_core.OnBatchWritten(_backlog, now);
    }

    private int BeginInlineWrite(TimeSpan now) => Release(_backlog.TryBeginInlineWrite(now) ? _backlog.Batch.Count : 0);

    private int Take() => Release(_backlog.TakeBatch(int.MaxValue));

    private int Release(int count)
    {
        _backlog.Batch.Release();
        return count;
    }

    private void Publish(int size = 1, TimeSpan? inlineAt = null)
    {
        var frame = Frames.Rent();
        frame.GetSpan(size);
        frame.Advance(size);
        frame.Seal();
        PublishEffects effects = default;
        Assert.Equal(1, _core.Publish(frame, [], ref effects));
        if (inlineAt is { } now)
            effects.PreferInlineWrite(now);
        effects.Apply();
        frame.Release();
    }

    private sealed class Owner : IBacklogOwner
    {
        public int Wakes { get; private set; }

        public int InlineWrites { get; private set; }

        public void Wake() => Wakes++;

        public void WriteInline() => InlineWrites++;

        public void DisconnectLagging() => Assert.Fail("nobody lags");
    }
}
