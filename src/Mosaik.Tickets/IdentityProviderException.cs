using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>
/// The exception that is thrown when an identity provider is unreachable or returns an unusable response.
/// </summary>
public sealed class IdentityProviderException : MosaikException
{
    internal IdentityProviderException(Uri address, string problem, bool isTransient = false, Exception? cause = null)
        : base($"{address} {problem}", cause) => IsTransient = isTransient;

    /// <summary>
    /// Whether a retry may succeed: true if the provider did not respond, or responded with HTTP 429 or a server error.
    /// </summary>
    public override bool IsTransient { get; }
}
