using System.Net;
using System.Net.Sockets;
using Mosaik.Cli.Commands;
using Mosaik.Discovery.Driver;
using Mosaik.Hosting.Settings;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>
/// Probes the seed nodes to explain why no peer was found. The log cannot provide the explanation, because a command times out before its
/// connection attempts do.
/// </summary>
internal static class SeedDiagnostics
{
    /// <summary>Short, because the command has already timed out. It only has to catch immediate errors, such as a wrong key.</summary>
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Creates an error that has the probe result for each <c>--peer</c>, or explains how to add a seed node.</summary>
    public static async Task<ToolException> CreateNoPeersErrorAsync(CommandContext context, TimeSpan waitTime, CancellationToken cancellation)
    {
        var options = context.Settings.Options;
        var reasons = await Task.WhenAll(options.Peers.Select(peer => PeerSetting.ParseDnsHost(peer) is { } host
            ? ProbeDnsNameAsync(context.Network, peer, host, cancellation)
            : ProbePeerAsync(context.Network, peer, cancellation)));
        var advice = options.SearchesByName
            ? "; increase --wait, or give a seed node with --peer"
            : "; give a seed node with --peer, or search the local network with --mdns";
        var details = reasons.Length > 0 ? $": {string.Join("; ", reasons)}" : advice;
        return new ToolException($"no peer was found within {DurationText.Format(waitTime)}{details}");
    }

    private static async Task<string> ProbeDnsNameAsync(Network network, string peer, DnsEndPoint host, CancellationToken cancellation)
    {
        try
        {
            var addresses = await Dns.GetHostAddressesAsync(host.Host, cancellation).WaitAsync(ProbeTimeout, cancellation);
            var reasons = await Task.WhenAll(addresses.Take(DnsPeerSearch.MaxProbes).Select(async address =>
            {
                var endPoint = new IPEndPoint(address, host.Port);
                var (id, problem) = await DnsPeerSearch.IdentifyAsync(network.Local, endPoint, ProbeTimeout, cancellation);
                return id is null ? problem : await ProbePeerAsync(network, $"{id}@{endPoint}", cancellation);
            }));
            return $"{peer}: {string.Join(", ", reasons)}";
        }
        catch (Exception error) when (error is SocketException or TimeoutException)
        {
            return $"{peer}: the host name does not resolve";
        }
    }

    private static async Task<string> ProbePeerAsync(Network network, string peer, CancellationToken cancellation)
    {
        var id = EndpointAddress.ParseWithHosts(peer).Known.Id;
        var name = peer.IndexOf('@', StringComparison.Ordinal) is >= 0 and var separatorIndex ? $"{id:S}{peer[separatorIndex..]}" : $"{id:S}";
        if (id == network.Local.Id)
            return $"{name} has the same identity as this command's own node";
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(ProbeTimeout);
        EndpointAddress? address = null;
        try
        {
            address = await EndpointAddress.ResolveAsync(peer, timeout.Token);
            await network.Discovery.PingAsync(address, timeout.Token);
            return $"{name} answered too late; increase --wait";
        }
        catch (Exception error) when (error is OperationCanceledException or MosaikTimeoutException)
        {
            cancellation.ThrowIfCancellationRequested();
            return address is null
                ? $"{name}: the DNS lookup timed out"
                : $"{name} does not answer; check that a node listens at this address and that UDP is allowed";
        }
        catch (LinkException error) when (error.RemoteCode == CloseCode.WrongKey)
        {
            return $"{name} rejected this node; give the network key in {NodeOptions.NetworkKeyOption.VariableName} "
                + $"or with {NodeOptions.NetworkKeyOption.FileOption.Name}";
        }
        catch (MosaikException error)
        {
            return $"{name}: {error.Message.TrimEnd('.')}";
        }
    }
}
