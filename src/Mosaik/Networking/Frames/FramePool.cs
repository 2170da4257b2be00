using System.Buffers;
using System.Runtime.InteropServices;
using Mosaik.Postcard;

namespace Mosaik.Networking.Frames;

/// <summary>A bounded pool of reusable frames.</summary>
/// <remarks>
/// Thread-safe. Frames are reused in LIFO order for CPU cache locality. Once the pool has grown to the peak number of frames in use,
/// neither renting nor returning allocates.
/// </remarks>
internal sealed class FramePool(ArrayPool<byte>? largeBuffers = null, int maxFrames = FramePool.DefaultMaxFrames)
{
    /// <summary>The default capacity, which amounts to about 5 MB.</summary>
    private const int DefaultMaxFrames = 8192;

    /// <summary>The capacity of the per-thread cache used by <see cref="RentCached"/>.</summary>
    private const int MaxCachedFrames = 32;

    [ThreadStatic]
    private static ThreadCache? Cache;

    private readonly Lock _lock = new();
    private readonly List<SharedFrame> _freeFrames = [];
    private readonly ArrayPool<byte> _largeBuffers = largeBuffers ?? EncodingBuffers.Pool; // for messages that outgrow a frame's own buffer

    /// <summary>The process-wide pool, for messages that no single node owns.</summary>
    public static FramePool Shared { get; } = new();

    /// <summary>Rents an empty frame with one reference. The caller writes the payload, and then calls Seal to add the length prefix.</summary>
    public SharedFrame Rent()
    {
        SharedFrame frame = null!; // stays null if the pool is empty
        TakeFreeFrames(new Span<SharedFrame>(ref frame));
        return PrepareFrame(frame);
    }

    /// <summary>Rents a frame from a cache of the calling thread, so that a busy producer takes the lock once per batch.</summary>
    public SharedFrame RentCached()
    {
        var cache = Cache ??= new ThreadCache();
        if (cache.Count == 0 || cache.Pool != this)
            Refill(cache);
        return PrepareFrame(cache.Count > 0 ? cache.Frames[--cache.Count] : null);
    }

    /// <summary>Returns an unreferenced frame, to the calling thread's cache if it has space.</summary>
    public void Return(SharedFrame frame)
    {
        if (Cache is { Count: < MaxCachedFrames } cache && cache.Pool == this)
            cache.Frames[cache.Count++] = frame;
        else
            Return([frame]);
    }

    public void Return(ReadOnlySpan<SharedFrame> frames)
    {
        lock (_lock)
            _freeFrames.AddRange(frames[..Math.Min(frames.Length, maxFrames - _freeFrames.Count)]);
    }

    private SharedFrame PrepareFrame(SharedFrame? frame)
    {
        frame ??= new SharedFrame(this, _largeBuffers);
        frame.Reset();
        return frame;
    }

    private void Refill(ThreadCache cache)
    {
        if (cache.Count > 0)
            cache.Pool?.Return(cache.Frames.AsSpan(0, cache.Count));
        cache.Count = TakeFreeFrames(cache.Frames);
        cache.Pool = this;
    }

    private int TakeFreeFrames(Span<SharedFrame> frames)
    {
        lock (_lock)
        {
            var count = Math.Min(frames.Length, _freeFrames.Count);
            CollectionsMarshal.AsSpan(_freeFrames)[^count..].CopyTo(frames);
            CollectionsMarshal.SetCount(_freeFrames, _freeFrames.Count - count);
            return count;
        }
    }

    private sealed class ThreadCache
    {
        public SharedFrame[] Frames { get; } = new SharedFrame[MaxCachedFrames];

        public FramePool? Pool { get; set; }

        public int Count { get; set; }
    }
}
