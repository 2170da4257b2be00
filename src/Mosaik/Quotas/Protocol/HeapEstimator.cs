namespace Mosaik.Quotas.Protocol;

/// <summary>
/// Estimates the size of the live heap objects that the quota does not track, such as the application's own objects. The estimate is based
/// on full garbage collections.
/// </summary>
internal sealed class HeapEstimator
{
    private long _lastCollectionIndex, _lastTrackedBytes, _untrackedBytes;

    /// <summary>
    /// Returns the updated estimate in bytes. It errs on the low side, because an overestimate would cause writes to be rejected.
    /// </summary>
    /// <param name="heap">The garbage collector's measurements.</param>
    /// <param name="trackedBytes">The number of bytes that the quota currently tracks.</param>
    /// <param name="isLoading">Whether a group is loading its state. That state is already on the heap but is not tracked yet.</param>
    public long Update(HeapSample heap, long trackedBytes, bool isLoading)
    {
        // The collection ran at an unknown time since the previous sample, so subtract the larger of the two tracked sizes.
        if (heap.CollectionIndex != _lastCollectionIndex && !isLoading)
            _untrackedBytes = heap.LiveBytes - Math.Max(trackedBytes, _lastTrackedBytes);
        (_lastCollectionIndex, _lastTrackedBytes) = (heap.CollectionIndex, trackedBytes);

        // The heap may have shrunk since that collection, so its current size caps the estimate.
        return Math.Max(0, Math.Min(_untrackedBytes, heap.AllocatedBytes - trackedBytes));
    }
}

/// <summary>The garbage collector's measurements.</summary>
/// <param name="CollectionIndex">The index of the last full garbage collection.</param>
/// <param name="LiveBytes">The number of bytes that survived that collection.</param>
/// <param name="AllocatedBytes">The bytes on the heap now, including garbage.</param>
internal sealed record HeapSample(long CollectionIndex, long LiveBytes, long AllocatedBytes);
