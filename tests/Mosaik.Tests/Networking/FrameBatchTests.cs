using Mosaik.Networking.Frames;

namespace Mosaik.Tests.Networking;

/// <summary>Tests batching several frames into one write.</summary>
public sealed class FrameBatchTests
{
    private readonly FramePool _frames = new();
    private readonly FrameBatch _batch = new();

    [Fact]
    public void Frames_and_bytes_lie_back_to_back_in_their_order()
    {
        _batch.Add(new byte[] { 1, 2 });
        _batch.Add(FrameOf(3));
        _batch.Add(FrameOf(4, 5));
        Assert.Equal((3, 13, 1), (_batch.Count, _batch.Length, _batch.PayloadLength)); // as if all three had a header
        Assert.Equal("0102" + "0000000103" + "000000020405", Convert.ToHexStringLower(_batch.Join().Span));
        _batch.Release();
    }

    [Fact]
    public void A_lone_frame_is_not_copied()
    {
        var frame = FrameOf(7);
        _batch.Add(frame);
        Assert.Equal(frame.Bytes, _batch.Join());
        _batch.Release();
    }

    [Fact]
    public void Release_returns_the_frames_and_resets_the_batch()
    {
        var (first, second) = (FrameOf(1), FrameOf(2));
        _batch.Add(first);
        _batch.Add(second);
        second.AddReference(); // somebody else sends it too
        _batch.Join();
        _batch.Release();
        Assert.Equal((0, 0), (_batch.Count, _batch.Length));
        Assert.Same(first, _frames.Rent());
        Assert.NotSame(second, _frames.Rent());

        _batch.Add(second);
        Assert.Equal("0000000102", Convert.ToHexStringLower(_batch.Join().Span));
        _batch.Release();
        Assert.Same(second, _frames.Rent());
    }

    private SharedFrame FrameOf(params ReadOnlySpan<byte> payload)
    {
        var frame = _frames.Rent();
        payload.CopyTo(frame.FreeSpan);
        frame.Seal(payload.Length);
        return frame;
    }
}
