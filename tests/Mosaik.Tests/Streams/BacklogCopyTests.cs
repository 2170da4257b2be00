using Mosaik.Networking.Frames;
using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

/// <summary>A backlog copies small frames and shares large ones.</summary>
public sealed class BacklogCopyTests
{
    [Theory, Slow, InlineData(30, 50), InlineData(300, 50), InlineData(250, 2000)]
    public void Batches_have_the_published_bytes_although_the_ring_wraps_grows_and_fills_up_during_a_write(int maxPayload, int maxBurst)
    {
        for (var seed = 0; seed < 10; seed++)
        {
            var (random, frames, backlog) = (new Random(seed), new FramePool(), new Backlog(100_000, new Owner()));
            List<byte> published = [], written = [];
            var count = 0L;
            for (var round = 0; round < 20 || backlog.WaitingCount > 0; round++)
            {
                var taken = backlog.TakeBatch(random.Next(1, 20_000));
                for (var left = round < 20 ? random.Next(maxBurst) : 0; left > 0; left--)
                {
                    var (frame, length) = (frames.RentCached(), random.Next(maxPayload));
                    random.NextBytes(frame.FreeSpan[..length]);
                    frame.Seal(length);
                    published.AddRange(frame.Bytes.Span);
                    backlog.Push(frame);
                    frame.Release();
                }

                Assert.Equal(taken, backlog.Batch.Count);
                count += taken;
                written.AddRange(backlog.Batch.Join().Span);
                backlog.Batch.Release();
                backlog.OnBatchWritten();
            }

            Assert.Equal(backlog.TotalEnqueued, count);
            Assert.True(published.SequenceEqual(written), $"seed {seed}");
        }
    }

    private sealed class Owner : IBacklogOwner
    {
        public void Wake() => throw new NotSupportedException();

        public void WriteInline() => throw new NotSupportedException();

        public void DisconnectLagging() => throw new NotSupportedException();
    }
}
