using System.Net;

namespace Mosaik.Mainline.Protocol;

/// <summary>Determines this node's public IP address from the reports of other nodes. Each reporting IP address has one vote.</summary>
internal sealed class AddressVotes
{
    private const int MinVotes = 8;
    private const int MaxVotes = 64;

    private readonly Dictionary<IPAddress, IPAddress> _votes = [];

    /// <summary>
    /// Records that <paramref name="voter"/> reported <paramref name="vote"/> as this node's address. Returns the reported address if at
    /// least 8 votes have been cast and more than half of them agree on it. Otherwise returns null.
    /// </summary>
    public IPAddress? Add(IPAddress voter, IPAddress vote)
    {
        if (_votes.Count >= MaxVotes)
            _votes.Clear(); // old votes may be stale
        _votes[voter] = vote;
        return _votes.Count >= MinVotes && 2 * _votes.Values.Count(v => v.Equals(vote)) > _votes.Count ? vote : null;
    }
}
