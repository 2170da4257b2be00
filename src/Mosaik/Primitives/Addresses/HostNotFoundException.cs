namespace Mosaik.Primitives;

/// <summary>A host name could not be resolved, because it has no addresses or the DNS lookup failed.</summary>
public sealed class HostNotFoundException : MosaikException
{
    internal HostNotFoundException(string host, Exception innerException)
        : base($"Cannot resolve the host '{host}': {innerException.Message}", innerException) => Host = host;

    /// <summary>The host name that could not be resolved.</summary>
    public string Host { get; }

    /// <summary>Always true, because the name may resolve later, for example once the network is up.</summary>
    public override bool IsTransient => true;
}
