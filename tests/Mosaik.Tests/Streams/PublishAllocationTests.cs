using System.Buffers;
using Mosaik.Networking.Frames;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

/// <summary>The path of a datum to its consumers allocates nothing in steady state.</summary>
public sealed class PublishAllocationTests
{
    private const int FirstDatums = 20;

    [Theory]
    [InlineData(1, 100), InlineData(3, 100), InlineData(200, 100), InlineData(2, 5000)]
    public void Encoding_publishing_waking_and_handing_over_allocate_nothing(int subscriptions, int size)
    {
        var frames = new FramePool(ArrayPool<byte>.Create()); // a private pool, which concurrent tests cannot drain
        var core = new FanOutCore(64, 1 << 20, LagPolicy.Disconnect, Timeout.InfiniteTimeSpan);
        var backlogs = Enumerable.Range(0, subscriptions).Select(_ => core.Add(new Owner())).ToArray();
        var payload = new byte[size];
        for (var i = 0; i < 10; i++)
            Round();
        var before = GC.GetAllocatedBytesForCurrentThread();
        for (var i = 0; i < 200; i++)
            Round();
        Assert.Equal(0, GC.GetAllocatedBytesForCurrentThread() - before);

        void Round()
        {
            foreach (var backlog in backlogs)
                backlog.TakeBatch(64 * 1024); // empty: every writer is idle and has to be woken
            for (var i = 0; i < 20; i++)
                Publish();
            foreach (var backlog in backlogs)
            {
                while (backlog.TakeBatch(64 * 1024) > 0)
                {
                    backlog.Batch.Release();
                    core.OnBatchWritten(backlog, TimeSpan.Zero);
                }
            }
        }

        void Publish()
        {
            var frame = frames.Rent();
            payload.CopyTo(frame.GetSpan(payload.Length));
            frame.Advance(payload.Length);
            frame.Seal();
            PublishEffects effects = default;
            core.Publish(frame, [], ref effects);
            effects.Apply();
            frame.Release();
        }
    }

    [Fact]
    public void A_producer_accepts_a_datum_without_allocating()
    {
        using var world = new StreamWorld();
        world.Run(async () =>
        {
            var pair = await world.PairAsync<long>();
            await RoundAsync();
            await RoundAsync();
            Assert.Equal(0, await RoundAsync());

            async Task<long> RoundAsync()
            {
                // Not measured: the first messages are written inline, where the in-memory transport allocates, and the next wakes the
                // writer, where the test scheduler allocates.
                for (var i = -FirstDatums; i < 0; i++)
                    pair.Producer.TrySend(i);
                var before = GC.GetAllocatedBytesForCurrentThread();
                for (var i = 0; i < 500; i++)
                {
                    if (i % 2 == 0 ? pair.Producer.TrySend(i) != SendResult.Accepted : !pair.Producer.WriteAsync(i).IsCompletedSuccessfully)
                        Assert.Fail("not accepted at once");
                }

                var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
                Assert.Equal(FirstDatums + 500, (await world.TakeAsync(pair.Consumer, FirstDatums + 500)).Count);
                return allocated;
            }
        });
    }

    private sealed class Owner : IBacklogOwner
    {
        public void Wake()
        {
        }

        public void WriteInline()
        {
        }

        public void DisconnectLagging() => Assert.Fail("nobody lags");
    }
}
