using Microsoft.Extensions.Time.Testing;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Tests.Discovery.Gossip;

/// <summary>
/// Tests the process-wide payload cache: it shares identical bytes, never matches a wrong id, and holds at most two generations.
/// </summary>
public sealed class KnownPayloadsTests
{
    [Fact]
    public void Only_the_same_bytes_are_known()
    {
        var known = new VerifiedPayloadCache();
        byte[] content = [1, 2, 3];
        var id = MessageId.FromContent(content);
        Assert.False(known.TryGet(id, content, out _));
        known.Add(id, content);
        Assert.True(known.TryGet(id, [1, 2, 3], out var shared));
        Assert.True(shared.Equals(content));
        Assert.False(known.TryGet(id, [1, 2, 4], out _));
        Assert.False(known.TryGet(MessageId.FromContent([4]), content, out _));
    }

    [Fact]
    [Slow]
    public void Recently_used_payloads_survive_eviction()
    {
        var known = new VerifiedPayloadCache();
        for (var i = 0; i < 3 * VerifiedPayloadCache.MaxCountPerGeneration; i++)
        {
            var content = BitConverter.GetBytes(i);
            known.Add(MessageId.FromContent(content), content);
            var first = BitConverter.GetBytes(0);
            Assert.True(known.TryGet(MessageId.FromContent(first), first, out _));
            Assert.InRange(known.Count, 1, 2 * VerifiedPayloadCache.MaxCountPerGeneration);
        }

        var second = BitConverter.GetBytes(1);
        Assert.False(known.TryGet(MessageId.FromContent(second), second, out _));
    }

    [Fact]
    public void A_trickle_of_payloads_keeps_only_the_last_two_minutes()
    {
        var time = new FakeTimeProvider();
        var known = new VerifiedPayloadCache(time);
        for (var i = 0; i < 1000; i++)
        {
            time.Advance(TimeSpan.FromSeconds(5));
            var content = BitConverter.GetBytes(i);
            known.Add(MessageId.FromContent(content), content);
            Assert.InRange(known.Count, Math.Min(i + 1, 12), 24);
        }
    }

    [Fact]
    public void Bytes_are_bounded()
    {
        var known = new VerifiedPayloadCache();
        const int Size = 4000;
        for (var i = 0; i < 3 * VerifiedPayloadCache.MaxBytesPerGeneration / Size; i++)
        {
            byte[] content = [.. BitConverter.GetBytes(i), .. new byte[Size - sizeof(int)]];
            known.Add(MessageId.FromContent(content), content);
            Assert.InRange(known.Count, 1, 2 * (VerifiedPayloadCache.MaxBytesPerGeneration / Size + 1));
        }
    }
}
