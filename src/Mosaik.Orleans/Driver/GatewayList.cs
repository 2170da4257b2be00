using System.Net;
using Microsoft.Extensions.Options;
using Mosaik.Groups;
using Mosaik.Orleans.Protocol;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Runtime;

namespace Mosaik.Orleans.Driver;

/// <summary>Lists the gateways from the client's replica of the membership table, even while the table has no leader.</summary>
internal sealed class GatewayList(MembershipGroup group, IOptions<GatewayOptions> options) : IGatewayListProvider
{
    public TimeSpan MaxStaleness => options.Value.GatewayListRefreshPeriod;

    public bool IsUpdatable => true;

    public Task InitializeGatewayListProvider() => Task.CompletedTask;

    public async Task<IList<Uri>> GetGateways()
    {
        MembershipSnapshot table;
        try
        {
            table = await group.ReadAsync(null, Consistency.Weak, CancellationToken.None).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // This client has not received the table yet. Orleans retries when the list is empty, whereas an exception would fail host
            // startup.
            return [];
        }

        return
        [
            .. from row in table.Rows
               where row is { Status: (int)SiloStatus.Active, ProxyPort: > 0 }
               let silo = SiloAddress.FromParsableString(row.Silo)
               select SiloAddress.New(new IPEndPoint(silo.Endpoint.Address, row.ProxyPort), silo.Generation).ToGatewayUri(),
        ];
    }
}
