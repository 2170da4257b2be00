using System.CommandLine;
using System.CommandLine.Parsing;
using Mosaik.Cli.Commands;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>The configuration of one run, which knows how the user has connected, so that a recommended command connects in the same way.</summary>
/// <param name="typedArguments">The command line as the user has typed it. The next command also gets the options from the environment.</param>
internal sealed class ToolConfiguration(ParseResult typedArguments) : InvocationConfiguration
{
    public CommandAdvice Advice => field ??= CreateAdvice(typedArguments);

    /// <summary>The memory limit that the command shares with a replica, or null outside a replica's environment.</summary>
    public SharedMemoryLimit? MemoryLimit { get; init; }

    /// <summary>Completes the commands in the fixes. JSON output keeps the bare commands, because scripts may compare them.</summary>
    public static NetworkOverview AddAdvice(ParseResult parseResult, NetworkOverview overview)
    {
        if (parseResult.InvocationConfiguration is not ToolConfiguration { Advice: var advice })
            return overview;
        return overview with { Health = overview.Health with { Problems = Complete(overview.Health.Problems), Notices = Complete(overview.Health.Notices) } };

        Problem[] Complete(IEnumerable<Problem> problems) => [.. problems.Select(problem => problem with { Fix = advice.Complete(problem.Fix) })];
    }

    private static CommandAdvice CreateAdvice(ParseResult parseResult)
    {
        Option[] connectionOptions =
        [
            NodeOptions.Network, NodeOptions.ReachOption, NodeOptions.Peers, NodeOptions.Mdns, NodeOptions.Dht, NodeOptions.DhtSchemeOption,
            NodeOptions.Relays, NodeOptions.RelayOnly, NodeOptions.NetworkKeyOption.FileOption, NodeOptions.RelayToken.FileOption,
        ];
        var options = connectionOptions.Select(FindTyped).OfType<OptionResult>().SelectMany(Format);
        var hasTypedKey = FindTyped(NodeOptions.NetworkKeyOption.ValueOption) is not null;
        return new CommandAdvice([.. options], hasTypedKey ? CommandAdvice.KeyNote : null);

        OptionResult? FindTyped(Option option) => parseResult.GetResult(option) is { Implicit: false } result ? result : null;
    }

    private static IEnumerable<string> Format(OptionResult result) => result.Tokens.Count == 0
        ? [result.Option.Name]
        : result.Tokens.Select(token => CommandAdvice.FormatOption(
            result.Option.Name,
            result.Option == NodeOptions.Network && !CommandAdvice.IsPlain(token.Value) ? NetworkId.From(token.Value).ToString() : token.Value));
}
