using System.Diagnostics;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Streams;

namespace Mosaik.Quic.Tests.Connection;

public sealed class AllocationTests(ITestOutputHelper output)
{
    [Fact]
    public void Bulk_transfer_allocates_nothing_per_packet()
    {
        using var pair = new DirectPair();
        var client = pair.Connect();
        pair.RunUntilConfirmed(client);
        Assert.True(client.TryOpenStream(bidirectional: true, out var id));
        var chunk = new byte[65_536];
        var sink = new byte[65_536];
        long received = 0;
        var writable = true;
        pair.OnEvent = (core, e) =>
        {
            if (e.Kind != ConnectionEventKind.Stream)
                return;
            if (e.Stream.Kind == StreamEventKind.Writable)
                writable = true;
            if (e.Stream.Kind == StreamEventKind.Readable)
            {
                int n;
                while ((n = core.Read(e.Stream.Id, sink).Count) > 0)
                    received += n;
            }
        };
        void Transfer(long bytes)
        {
            var target = received + bytes;
            for (var i = 0; received < target; i++)
            {
                if (i > 1_000_000)
                    Assert.Fail("no progress");
                while (writable)
                    writable = client.Write(id, chunk).Count == chunk.Length;
                pair.Step();
            }
        }

        Transfer(150_000_000);
        var packets = pair.Packets;
        var before = GC.GetAllocatedBytesForCurrentThread();
        var start = Stopwatch.GetTimestamp();
        Transfer(30_000_000);
        var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;
        packets = pair.Packets - packets;
        output.WriteLine($"{allocated} bytes allocated for {packets} packets, {30 / seconds:F0} MB/s for both ends on one core");
        Assert.InRange(packets, 20_000, 100_000);
        // Unoptimized JIT code may allocate a few dozen bytes per batch, but the average must not exceed one byte per packet.
        Assert.InRange(allocated, 0, packets);
    }
}
