using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Networking;
using Mosaik.Protocols;
using Mosaik.ServiceDiscovery.Protocol;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>Announces this server's services while it accepts requests, and responds to clients' heartbeats.</summary>
internal sealed class ServiceAnnouncer(IServiceProvider provider, IEnumerable<ServiceOffer> offers) : IHostedLifecycleService
{
    /// <summary>How long the web server keeps running after the announcement is withdrawn, for requests that are in flight.</summary>
    private static readonly TimeSpan GracePeriod = TimeSpan.FromMilliseconds(500);

    private ProtocolListener? _listener;

    private Network Network => provider.GetService<Network>() ?? throw ServiceDirectory.CreateMissingNodeException();

    /// <summary>Publishes the URLs in the node's peer entry. The web server does not know its ports until it has started.</summary>
    public Task StartedAsync(CancellationToken cancellationToken)
    {
        var text = ServiceOffer.Format(offers.Select(offer => offer.Urls.Count > 0 ? offer : offer with { Urls = GetListeningUrls(offer) }));
        _listener = Network.Protocols.Listen(ServerProbe.HeartbeatProtocol, static async (link, stop) =>
        {
            await foreach (var heartbeat in link.ReadAllAsync(stop).ConfigureAwait(false))
                await link.SendAsync(heartbeat, stop).ConfigureAwait(false);
        });
        Network.Discovery.Describe(ServiceOffer.DescriptionKey, text);
        return Task.CompletedTask;
    }

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (Interlocked.Exchange(ref _listener, null) is not { } listener)
            return;
        var hasClients = listener.LinkCount > 0;
        Network.Discovery.Describe(ServiceOffer.DescriptionKey, null);
        await listener.DisposeAsync().ConfigureAwait(false);
        // The signal is never set, so the wait is a plain delay.
        if (hasClients)
            await new Signal().WaitAsync(GracePeriod, CancellationToken.None).ConfigureAwait(false);
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private Uri[] GetListeningUrls(ServiceOffer offer)
    {
        var addresses = provider.GetService<IServer>()?.Features.Get<IServerAddressesFeature>()?.Addresses ?? [];
        var urls = addresses.Select(ServiceOffer.ParseUrl).OfType<Uri>().ToArray();
        return urls.Length > 0 ? urls : throw new MosaikConfigurationException(
            $"The service \"{offer.Name}\"",
            "has no address, because no web server of this application listens on a port. Pass its URL to AddMosaikServiceAnnouncement");
    }
}
