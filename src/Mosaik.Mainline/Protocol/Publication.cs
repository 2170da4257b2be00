namespace Mosaik.Mainline.Protocol;

/// <summary>Tracks the put queries for one item and combines their responses into a result.</summary>
internal sealed class Publication(MutableItem item, long? cas)
{
    private int _sent;
    private int _answered;
    private int _stored;
    private int _mismatched;
    private int _outdated;

    public MutableItem Item { get; } = item;

    /// <summary>The expected sequence number of the stored item (compare-and-swap), or null to replace any older item.</summary>
    public long? Cas { get; } = cas;

    /// <summary>The result, or null while the publication is in progress.</summary>
    public PutResult? Result { get; private set; }

    /// <summary>The callbacks that receive the result.</summary>
    public List<Action<PutResult>> Callbacks { get; } = [];

    public void OnSent(int nodes)
    {
        _sent = nodes;
        UpdateResult();
    }

    /// <summary>Records one node's response or timeout.</summary>
    /// <param name="isStored">Whether the node stored the item.</param>
    /// <param name="error">The error that the node returned, if any.</param>
    public void OnResponse(bool isStored, KrpcError? error)
    {
        _answered++;
        _stored += isStored ? 1 : 0;
        _mismatched += error?.Code == KrpcError.CasMismatch.Code ? 1 : 0;
        _outdated += error?.Code == KrpcError.NotMostRecent.Code ? 1 : 0;
        UpdateResult();
    }

    private void UpdateResult()
    {
        if (Result is not null)
            return;
        Result = 2 * _mismatched > _sent ? PutResult.CasMismatch
            : 2 * _outdated > _sent ? PutResult.NotMostRecent
            : _answered < _sent ? null
            : _stored > 0 ? PutResult.Stored
            : _mismatched > 0 ? PutResult.CasMismatch
            : _outdated > 0 ? PutResult.NotMostRecent
            : PutResult.Timeout;
    }
}
