using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver;

/// <summary>Probes for a duplicate (another process with this node's identity key), and answers such probes.</summary>
/// <remarks>
/// <para>A probe pings this node's own id at a remote address. A valid response proves that the responder has the same key.</para>
/// <para>The response carries the responder's actual start time, so that both processes agree on which one started first. The start time in
/// a published peer entry is unsuitable, because a process raises that time to supersede another process's entry.</para>
/// <para>A probe can loop back to this process through an address that is not known to be local. To detect that, the detector remembers the
/// signatures of the responses that it has sent.</para>
/// </remarks>
internal sealed class DuplicateDetector(DiscoveryDriver driver)
{
    /// <summary>The timeout is short, because a running process responds within a few round trips.</summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(2);

    private const int MaxSentSignatures = 16;

    private readonly Lock _lock = new();
    private readonly Queue<Signature> _sentSignatures = new();
    private DuplicateNode? _duplicate;

    /// <summary>Called on any thread when <see cref="MustYield"/> changes. Must not block or throw.</summary>
    public Action? Changed { get; set; }

    /// <summary>
    /// Whether a duplicate exists that started before this process. If so, this process must not do anything that requires a unique node
    /// id.
    /// </summary>
    public bool MustYield => Volatile.Read(ref _duplicate) is { StartedFirst: true };

    /// <summary>Publishes the result of the latest probe.</summary>
    public void SetProbeResult(DuplicateNode? duplicate)
    {
        var wasYielding = MustYield;
        Volatile.Write(ref _duplicate, duplicate);
        if (MustYield != wasYielding)
            Changed?.Invoke();
    }

    /// <summary>Probes the addresses. Returns null if no other process responds.</summary>
    public async ValueTask<DuplicateNode?> FindAsync(IEnumerable<TransportAddress> addresses, CancellationToken cancellationToken)
    {
        TransportAddress[] remoteAddresses = [.. addresses.Except(driver.Local.Entry.Address.Addresses)];
        if (remoteAddresses.Length == 0)
            return null;
        using var deadline = new Deadline(driver.TimeProvider, ProbeTimeout, "A ping", driver.Node.Id, null, cancellationToken);
        try
        {
            var link = await driver.Node
                .OpenLinkToDuplicateAsync(WireProtocol.Ping, remoteAddresses, driver.Node.Termination, deadline.Token).ConfigureAwait(false);
            await using (link.ConfigureAwait(false))
            {
                var remoteEndPoint = link.Connection.RemoteEndPoint;
                var response = await Ping.ExchangeAsync(driver, link, driver.Node.Id, deadline).ConfigureAwait(false);
                if (IsOwnResponse(response.Entry))
                    return null;
                return new DuplicateNode(remoteEndPoint.ToString(), StartedFirst: response.Entry.Version.Start <= driver.Local.ProcessStartMs);
            }
        }
        catch (Exception e) when (e is MosaikException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Signs and remembers the response to a probe.</summary>
    public ReadOnlyMemory<byte> CreateResponse()
    {
        var response = driver.Local.SignForDuplicate(driver.WallMs);
        lock (_lock)
        {
            if (_sentSignatures.Count == MaxSentSignatures)
                _sentSignatures.Dequeue();
            _sentSignatures.Enqueue(response.Signature);
        }
        return response.Bytes;
    }

    private bool IsOwnResponse(SignedPeerEntry response)
    {
        lock (_lock)
            return _sentSignatures.Contains(response.Signature);
    }
}
