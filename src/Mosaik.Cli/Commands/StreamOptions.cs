using System.CommandLine;
using System.Globalization;
using System.Numerics;
using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Cli.Commands;

/// <summary>The options and the exit statistics that <c>pub</c> and <c>sub</c> share.</summary>
internal static class StreamOptions
{
    public static readonly ListOption<string> PeerTags = new("--peer-tag")
    {
        Description = "Exchanges lines only with peers that have this tag. If repeated, peers must have all the tags.",
        CustomParser = NodeOptions.ParseNames,
    };

    public static readonly Option<bool> Stats = new("--stats")
    {
        Description = "Prints statistics to stderr on exit, in total and for each peer that is still connected.",
    };

    /// <summary>
    /// Adds the shared options. The caller adds <c>--network</c> and <c>--stream</c> separately, so that the help lists them first.
    /// </summary>
    public static void AddTo(Command command)
    {
        command.Options.Add(PeerTags);
        command.Options.Add(Stats);
        NodeOptions.AddTo(command);
    }

    /// <summary>Creates an integer option with bounds, whose value is null if it is omitted.</summary>
    public static Option<T?> CreateIntegerOption<T>(string name, string description, T min, T? max = null, params string[] aliases)
        where T : struct, IBinaryInteger<T>
    {
        var option = new Option<T?>(name, aliases) { HelpName = "N", Description = description };
        option.Validators.Add(result =>
        {
            if (result.Tokens is not [var token])
                return;
            var isInteger = T.TryParse(token.Value, NumberStyles.Integer, CultureInfo.InvariantCulture, out var value);
            if (isInteger && value >= min && (max is null || value <= max.Value))
                return;
            var range = max is { } limit
                ? string.Create(CultureInfo.InvariantCulture, $"from {min} to {limit}")
                : string.Create(CultureInfo.InvariantCulture, $"of at least {min}");
            result.AddError($"{name} must be an integer {range}, not '{token.Value}'");
        });
        return option;
    }

    /// <summary>Creates an option for a number of bytes with an optional unit, whose value is null if it is omitted.</summary>
    public static Option<T?> CreateSizeOption<T>(string name, string description, T min, T max)
        where T : struct, IBinaryInteger<T> => new(name)
        {
            HelpName = "SIZE",
            Description = description,
            CustomParser = result =>
            {
                var text = result.Tokens[0].Value; // the option requires one value
                if (SizeText.Parse(text) is { } bytes && bytes >= long.CreateChecked(min) && bytes <= long.CreateChecked(max))
                    return T.CreateChecked(bytes);
                result.AddError(string.Create(CultureInfo.InvariantCulture, $"{name} must be a size from {min} to {max} bytes, such as 64KiB, not '{text}'"));
                return null;
            },
        };

    /// <summary>Returns the peer filter for <see cref="PeerTags"/>, or null if no tag is given.</summary>
    public static Func<PeerInfo, bool>? CreatePeerFilter(ParseResult parseResult)
    {
        var tags = (parseResult.GetValue(PeerTags) ?? []).Select(Tag.From).ToArray();
        return tags.Length == 0 ? null : peer => tags.All(tag => peer.Tags.Contains(tag));
    }

    public static async ValueTask WriteStatsAsync(
        string summary, IEnumerable<ChannelInfo> channels, Func<ChannelInfo, PeerId> getPeer)
    {
        await Console.Error.WriteLineAsync(summary).ConfigureAwait(false);
        foreach (var channel in channels)
        {
            var missedText = channel.Dropped > 0
                ? string.Create(CultureInfo.InvariantCulture, $", missed: {channel.Dropped}")
                : "";
            await Console.Error.WriteLineAsync($"{getPeer(channel):S} {channel.State}: {channel.Stats}{missedText}").ConfigureAwait(false);
        }
    }
}
