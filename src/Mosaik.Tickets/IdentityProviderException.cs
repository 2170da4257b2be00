using Mosaik.Primitives;

namespace Mosaik.Tickets;

/// <summary>An identity provider cannot be reached, or what it answers is of no use.</summary>
public sealed class IdentityProviderException : MosaikException
{
    internal IdentityProviderException(Uri address, string problem, bool isTransient = false, Exception? cause = null)
        : base($"{address} {problem}", cause) => IsTransient = isTransient;

    /// <summary>True if it did not answer, or with an error of its own.</summary>
    public override bool IsTransient { get; }
}
