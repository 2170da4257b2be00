namespace Mosaik.Groups.Quotas.Protocol;

/// <summary>Estimates the live heap that the quota does not cover, from the results of full garbage collections.</summary>
internal sealed class HeapEstimator
{
    private long _collection, _accounted, _other;

    /// <summary>Returns the estimate. It errs on the low side, because an estimate that is too high refuses writes.</summary>
    /// <param name="heap">The garbage collector's measurements.</param>
    /// <param name="accounted">The bytes that the quota covers now.</param>
    /// <param name="isLoading">Whether a state is being loaded, whose bytes are on the heap before they are accounted for.</param>
    public long Update(HeapSample heap, long accounted, bool isLoading)
    {
        // The collection ran at some time since the previous sample.
        if (heap.Collection != _collection && !isLoading)
            _other = heap.Live - Math.Max(accounted, _accounted);
        (_collection, _accounted) = (heap.Collection, accounted);
        return Math.Max(0, Math.Min(_other, heap.Allocated - accounted));
    }
}

/// <summary>The garbage collector's measurements.</summary>
/// <param name="Collection">The number of the last full collection.</param>
/// <param name="Live">The bytes that survived it.</param>
/// <param name="Allocated">The bytes on the heap now, including garbage.</param>
internal sealed record HeapSample(long Collection, long Live, long Allocated);
