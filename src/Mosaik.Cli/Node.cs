using System.CommandLine;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Mosaik.Cli.Commands;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>
/// The node that a command runs on: started from the options, and left gracefully.
/// </summary>
internal sealed class Node
{
    private const string DataProperty = "NetworkOptions.DataDirectory";

    /// <summary>How long a command may take to end when it is told to.</summary>
    private static readonly TimeSpan LongestEnd = TimeSpan.FromSeconds(5);

    /// <summary>How long the line with the address waits for a relay to be in it.</summary>
    private static readonly TimeSpan RelayPatience = TimeSpan.FromSeconds(5), Look = TimeSpan.FromMilliseconds(20);

    private Node(Network network, ILoggerFactory logging, ParseResult parsed, NodeSettings settings, CancellationToken end)
    {
        Network = network;
        Logging = logging;
        Parsed = parsed;
        Settings = settings;
        AddressTold = TellAddressAsync(end);
    }

    public Network Network { get; }

    public ILoggerFactory Logging { get; }

    public ParseResult Parsed { get; }

    public NodeSettings Settings { get; }

    /// <summary>Completes when the address is what others are to be given, and has been printed.</summary>
    public Task AddressTold { get; }

    public StreamId Stream => Parsed.GetRequiredValue(NodeOptions.Stream);

    public bool Json => Parsed.GetValue(NodeOptions.Json);

    /// <summary>Starts the node, prints its address on stderr, runs the command, leaves.</summary>
    public static async Task<int> RunAsync(
        ParseResult parsed,
        NodeSettings settings,
        Func<Node, CancellationToken, Task<int>> command,
        CancellationToken cancellation)
    {
        try
        {
            using var logging = Cli.Logging.Create(settings.LogLevel, settings.Quieter);
            var options = new NetworkOptions
            {
                Name = settings.Name,
                DefaultName = $"{FirstWordOf(parsed.CommandResult.Command)}@{Environment.MachineName}",
                SecretKey = settings.Secret is { } secret ? SecretKey.FromText(secret) : null,
                Key = settings.Key,
                PreviousKey = settings.PreviousKey,
                DataDirectory = settings.DataDirectory,
                BindAddresses = settings.Listen,
                Peers = settings.BootstrapPeers,
                OnlineTimeout = TimeSpan.Zero, // a relay that is not there holds up no peer that is
                Discovery = settings.Discovery,
                Mdns = settings.Mdns,
                DhtNodes = settings.DhtNodes,
                DhtScheme = settings.DhtScheme,
                Relay = settings.Relay,
                RelayToken = settings.RelayToken,
                RelayOnly = settings.RelayOnly,
                PortMapping = settings.PortMapping,
                PortGuessing = settings.PortGuessing,
                AllowKeyLogFromEnvironment = true,
                LoggerFactory = logging,
            };
            await using var network = await Network.StartAsync(settings.Network, options, cancellation).ConfigureAwait(false);
            var node = new Node(network, logging, parsed, settings, network.Local.Termination);
            return await WhileItLivesAsync(network, token => command(node, token), cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // Ctrl+C or SIGTERM: the node has left gracefully. A script has to know whether the work was done.
            return settings.Goal is { } goal ? throw new ToolException($"interrupted before {goal}") : ExitCode.Success;
        }
        catch (MosaikConfigurationException error) when (error.Message.Contains(DataProperty, StringComparison.Ordinal))
        {
            throw new ToolException(error.Message
                .Replace(DataProperty, NodeOptions.Data.Name, StringComparison.Ordinal)
                .Replace("NetworkOptions.SecretKey", NodeOptions.Secret.Text.Name, StringComparison.Ordinal));
        }
        catch (ChannelClosedException error) when (error.InnerException is MosaikException cause)
        {
            throw new ToolException(cause.Message);
        }
    }

    private static string FirstWordOf(Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent and not RootCommand ? FirstWordOf(parent) : command.Name;

    private async Task TellAddressAsync(CancellationToken end)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (Settings.Relay.Urls.Count > 0 && !Network.Local.Address.Relays.Any() && TimeProvider.System.GetElapsedTime(began) < RelayPatience)
        {
            await Task.Delay(Look, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (end.IsCancellationRequested)
                return;
        }

        if (Settings.ShowsAddress)
            await Parsed.InvocationConfiguration.Error.WriteLineAsync(PeerText.Of(Network.Local.Address)).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs the command, and ends it with a failure if its node fails: what waits for input or for peers would wait for ever. Told to
    /// end, the node leaves without a command that does not: one whose output nobody reads cannot be cancelled.
    /// </summary>
    private static async Task<int> WhileItLivesAsync(
        Network network, Func<CancellationToken, Task<int>> command, CancellationToken cancellation)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        using var tooLate = new CancellationTokenSource();
        using var onStop = cancellation.Register(() => tooLate.CancelAfter(LongestEnd));
        var work = Task.Run(() => command(end.Token), CancellationToken.None);
        await Task.WhenAny(work, network.Completion).WaitAsync(tooLate.Token).ConfigureAwait(false);
        if (!network.Local.Termination.IsCancellationRequested)
            return await work.ConfigureAwait(false);
        await end.CancelAsync().ConfigureAwait(false);
        await ((Task)work).WaitAsync(tooLate.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // the reason is the node's
        try
        {
            await network.Completion.ConfigureAwait(false);
            return ExitCode.Success;
        }
        catch (Exception error)
        {
            throw new ToolException($"the node has failed: {error.GetBaseException().Message}");
        }
    }
}
