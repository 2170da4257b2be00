using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>Resolves the addresses of a peer that is not in the address book, for example through mDNS.</summary>
internal interface IAddressLookup
{
    /// <summary>Returns the peer's addresses, or an empty list if none are found. The token limits the lookup's duration.</summary>
    ValueTask<IReadOnlyList<TransportAddress>> LookupAsync(PeerId peer, CancellationToken cancellationToken);
}
