using System.CommandLine;
using Mosaik.Cli.Watching;

namespace Mosaik.Cli.Commands;

/// <summary>What <c>mosaik top</c> and <c>mosaik ui</c> have in common.</summary>
internal static class WatchOptions
{
    private static readonly TimeSpan DefaultInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Option<TimeSpan?> Interval = NodeOptions.Timer(
        "--interval", "How often nodes are asked; at least 100ms. Default: 500ms.");

    private static readonly Option<string[]> Names = new("--name")
    {
        HelpName = "TEXT",
        Description = "The name of a stream, a collection or a tag, which is shown instead of its id. May be given several times.",
        DefaultValueFactory = _ => [],
        Arity = ArgumentArity.OneOrMore,
        AllowMultipleArgumentsPerToken = false,
        CustomParser = NodeOptions.ParseNames,
    };

    /// <summary>Adds the options to a command.</summary>
    public static void AddTo(Command command)
    {
        command.Options.Add(Interval);
        command.Options.Add(Names);
        NodeOptions.AddTo(command);
        command.Validators.Add(static result =>
        {
            if (NodeOptions.Given(result, Interval) < TimeSpan.FromMilliseconds(100))
                result.AddError("--interval must be at least 100ms");
        });
    }

    /// <summary>The time between two questions.</summary>
    public static TimeSpan IntervalOf(ParseResult parsed) => parsed.GetValue(Interval) ?? DefaultInterval;

    /// <summary>Begins to watch.</summary>
    public static LiveNetwork Watch(Node node)
    {
        var live = new LiveNetwork(node.Network, IntervalOf(node.Parsed), new Painter(node.Parsed.GetValue(Names) ?? []));
        live.Start();
        return live;
    }
}
