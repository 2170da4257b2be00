using System.Buffers;
using System.Runtime.InteropServices;

namespace Mosaik.Networking.Frames;

/// <summary>Frames that nobody holds at the moment; at most a given number is kept.</summary>
/// <remarks>
/// Thread-safe. The last frame returned is the first one rented, since its bytes are the likeliest to be in a cache.
/// Once the pool has held as many frames as are ever in use at a time, neither renting nor returning allocates.
/// </remarks>
internal sealed class FramePool
{
    /// <summary>Frames kept unless said otherwise: about 5 MB.</summary>
    private const int DefaultMaxFrames = 8192;

    /// <summary>How many frames a thread takes at once in <see cref="RentCached"/>.</summary>
    private const int CachedFrames = 32;

    [ThreadStatic]
    private static ThreadCache? Cache;

    private readonly Lock _lock = new();
    private readonly List<SharedFrame> _free = [];
    private readonly ArrayPool<byte> _largeBuffers;
    private readonly int _maxFrames;

    /// <summary>The frames of the process, for messages that no single node owns.</summary>
    public static FramePool Shared { get; } = new();

    /// <summary>
    /// An empty pool; buffers of large messages come from <paramref name="largeBuffers"/>, null = the shared ones.
    /// </summary>
    public FramePool(ArrayPool<byte>? largeBuffers = null, int maxFrames = DefaultMaxFrames)
    {
        _largeBuffers = largeBuffers ?? ArrayPool<byte>.Shared;
        _maxFrames = maxFrames;
    }

    /// <summary>
    /// A frame with room for a payload and one reference; write it, then seal it.
    /// </summary>
    public SharedFrame Rent()
    {
        SharedFrame frame = null!; // stays null if the pool is empty
        Take(new Span<SharedFrame>(ref frame));
        return Open(frame);
    }

    /// <summary>Rents a frame from a cache of the calling thread, so that a busy producer takes the lock once per batch.</summary>
    public SharedFrame RentCached()
    {
        var cache = Cache ??= new ThreadCache();
        if (cache.Count == 0 || cache.Pool != this)
            Refill(cache);
        return Open(cache.Count > 0 ? cache.Frames[--cache.Count] : null);
    }

    /// <summary>Takes back a frame that has no references, into the cache of the calling thread if that has room.</summary>
    public void Return(SharedFrame frame)
    {
        if (Cache is { Count: < CachedFrames } cache && cache.Pool == this)
            cache.Frames[cache.Count++] = frame;
        else
            Return([frame]);
    }

    /// <summary>Takes back frames that have no references.</summary>
    public void Return(ReadOnlySpan<SharedFrame> frames)
    {
        lock (_lock)
            _free.AddRange(frames[..Math.Min(frames.Length, _maxFrames - _free.Count)]);
    }

    private SharedFrame Open(SharedFrame? frame)
    {
        frame ??= new SharedFrame(this, _largeBuffers);
        frame.Open();
        return frame;
    }

    private void Refill(ThreadCache cache)
    {
        if (cache.Count > 0)
            cache.Pool?.Return(cache.Frames.AsSpan(0, cache.Count));
        (cache.Pool, cache.Count) = (this, Take(cache.Frames));
    }

    private int Take(Span<SharedFrame> frames)
    {
        lock (_lock)
        {
            var count = Math.Min(frames.Length, _free.Count);
            CollectionsMarshal.AsSpan(_free)[^count..].CopyTo(frames);
            CollectionsMarshal.SetCount(_free, _free.Count - count);
            return count;
        }
    }

    private sealed class ThreadCache
    {
        public SharedFrame[] Frames { get; } = new SharedFrame[CachedFrames];

        public FramePool? Pool { get; set; }

        public int Count { get; set; }
    }
}
