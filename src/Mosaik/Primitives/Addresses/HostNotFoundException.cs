namespace Mosaik.Primitives;

/// <summary>The name of a host has no address, or nobody could be asked for it.</summary>
public sealed class HostNotFoundException : MosaikException
{
    internal HostNotFoundException(string host, Exception innerException)
        : base($"Cannot resolve the host '{host}': {innerException.Message}", innerException) => Host = host;

    /// <summary>The name.</summary>
    public string Host { get; }

    /// <summary>The name may be known later, for example when the network is up.</summary>
    public override bool IsTransient => true;
}
