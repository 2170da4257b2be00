using System.CommandLine;
using System.Threading.Channels;
using Microsoft.Extensions.Logging;
using Mosaik.Cli.Commands;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>The local node of a CLI command. It shuts down gracefully when the command finishes.</summary>
internal sealed class CommandContext(Network network, ILoggerFactory logging, ParseResult parseResult, NodeSettings settings)
{
    private const string DataDirectoryOptionName = "NetworkOptions.DataDirectory";

    /// <summary>How long a cancelled command may take to stop.</summary>
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    /// <summary>How long to wait for a relay connection before printing the address, and how often to check.</summary>
    private static readonly TimeSpan RelayTimeout = TimeSpan.FromSeconds(5), PollInterval = TimeSpan.FromMilliseconds(20);

    public Network Network => network;

    public ILoggerFactory Logging => logging;

    public ParseResult ParseResult => parseResult;

    public NodeSettings Settings => settings;

    /// <summary>Completes when the node's address is ready to be shared and, if the command shows the address, has been printed.</summary>
    public Task AddressPrinted { get; } = PrintAddressAsync(network.Local, parseResult, settings);

    public StreamId Stream => ParseResult.GetRequiredValue(NodeOptions.Stream);

    public bool IsJsonOutput => ParseResult.GetValue(NodeOptions.Json);

    /// <summary>Starts the node, prints its address on stderr, runs the command, and stops the node.</summary>
    public static async Task<int> RunAsync(
        ParseResult parseResult,
        NodeSettings settings,
        Func<CommandContext, CancellationToken, Task<int>> command,
        CancellationToken cancellation)
    {
        try
        {
            using var logging = Cli.Logging.Create(settings.LogLevel, settings.QuietCategories);
            var options = settings.GetStartOptions() with
            {
                DefaultName = $"{GetTopLevelName(parseResult.CommandResult.Command)}@{Environment.MachineName}",
                OnlineTimeout = TimeSpan.Zero, // an unreachable relay must not delay direct connections
                AllowKeyLogFromEnvironment = true,
                LoggerFactory = logging,
            };
            await using var network = await Network.StartAsync(settings.Network, options, cancellation).ConfigureAwait(false);
            var node = new CommandContext(network, logging, parseResult, settings);
            return await RunCommandAsync(network, token => command(node, token), cancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // Ctrl+C or SIGTERM was received, and the node has shut down gracefully. If the command had a task to finish, report a failure
            // so that scripts can detect the interruption.
            if (settings.InterruptedBeforeText is { } completionText)
                throw new ToolException($"interrupted before {completionText}");
            return ExitCode.Success;
        }
        catch (MosaikConfigurationException error) when (error.UnmetRules is Allowances rules and not Allowances.None)
        {
            throw new ToolException(NodeSettings.DescribeUnmetRules(rules));
        }
        catch (MosaikConfigurationException error) when (error.Message.Contains(DataDirectoryOptionName, StringComparison.Ordinal))
        {
            // Name the command-line options instead of the library's options.
            throw new ToolException(error.Message
                .Replace(DataDirectoryOptionName, NodeOptions.DataDirectory.Name, StringComparison.Ordinal)
                .Replace("NetworkOptions.SecretKey", NodeOptions.Secret.ValueOption.Name, StringComparison.Ordinal));
        }
        catch (ChannelClosedException error) when (error.InnerException is MosaikException cause)
        {
            throw new ToolException(cause.Message);
        }
    }

    private static string GetTopLevelName(Command command) =>
        command.Parents.OfType<Command>().FirstOrDefault() is { } parent and not RootCommand ? GetTopLevelName(parent) : command.Name;

    private static async Task PrintAddressAsync(LocalNode node, ParseResult parseResult, NodeSettings settings)
    {
        var startedAt = TimeProvider.System.GetTimestamp();
        var stop = node.Termination;
        while (settings.Options.Relay.Urls.Count > 0 && !node.Address.Relays.Any() && TimeProvider.System.GetElapsedTime(startedAt) < RelayTimeout)
        {
            await Task.Delay(PollInterval, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (stop.IsCancellationRequested)
                return;
        }
        if (settings.ShowsAddress)
            await parseResult.InvocationConfiguration.Error.WriteLineAsync(PeerText.Format(node.Address)).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs the command. If the node fails, cancels the command and throws, because the command could otherwise wait indefinitely. A
    /// command that does not respond to Ctrl+C, for example because its output is blocked, is abandoned after <see cref="StopTimeout"/>.
    /// </summary>
    private static async Task<int> RunCommandAsync(
        Network network, Func<CancellationToken, Task<int>> command, CancellationToken cancellation)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        using var deadline = new CancellationTokenSource();
        using var stopRegistration = cancellation.Register(() => deadline.CancelAfter(StopTimeout));
        var commandTask = Task.Run(() => command(stop.Token), CancellationToken.None);
        await Task.WhenAny(commandTask, network.Completion).WaitAsync(deadline.Token).ConfigureAwait(false);
        if (!network.Local.Termination.IsCancellationRequested)
            return await commandTask.ConfigureAwait(false);

        // The node has stopped, so cancel the command.
        await stop.CancelAsync().ConfigureAwait(false);
        await ((Task)commandTask).WaitAsync(deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // report the node's error instead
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
