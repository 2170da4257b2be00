namespace Mosaik.Mainline.Protocol;

/// <summary>
/// Tracks the DHT put queries (BEP 44) for one item and combines their responses into a result. If a majority reports the same conflict, the
/// publication fails immediately. Otherwise it succeeds if any node has stored the item once all queries have completed.
/// </summary>
internal sealed class Publication(MutableItem item, long? cas)
{
    private int _sentCount;
    private int _completedCount;
    private int _storedCount;
    private int _casMismatchCount;
    private int _outdatedCount;

    public MutableItem Item { get; } = item;

    /// <summary>The expected sequence number of the stored item (compare-and-swap), or null to replace any older item.</summary>
    public long? Cas { get; } = cas;

    /// <summary>The result, or null while the publication is in progress.</summary>
    public PutResult? Result { get; private set; }

    /// <summary>The callbacks that receive the result.</summary>
    public List<Action<PutResult>> Callbacks { get; } = [];

    public void OnSent(int nodeCount)
    {
        _sentCount = nodeCount;
        Result ??= DecideResult();
    }

    /// <summary>Records one node's response or timeout.</summary>
    /// <param name="isStored">Whether the node stored the item.</param>
    /// <param name="error">The error that the node returned, if any.</param>
    public void OnResponse(bool isStored, KrpcError? error)
    {
        _completedCount++;
        _storedCount += isStored ? 1 : 0;
        _casMismatchCount += error?.Code == KrpcError.CasMismatch.Code ? 1 : 0;
        _outdatedCount += error?.Code == KrpcError.NotMostRecent.Code ? 1 : 0;
        Result ??= DecideResult();
    }

    private PutResult? DecideResult()
    {
        if (2 * _casMismatchCount > _sentCount)
            return PutResult.CasMismatch;
        if (2 * _outdatedCount > _sentCount)
            return PutResult.NotMostRecent;
        if (_completedCount < _sentCount)
            return null;
        if (_storedCount > 0)
            return PutResult.Stored;
        if (_casMismatchCount > 0)
            return PutResult.CasMismatch;
        return _outdatedCount > 0 ? PutResult.NotMostRecent : PutResult.Timeout;
    }
}
