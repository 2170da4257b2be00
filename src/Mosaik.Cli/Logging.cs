using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace Mosaik.Cli;

/// <summary>Configures logging to stderr. The level comes from <c>MOSAIK_LOG</c> or <c>-v</c>.</summary>
internal static class Logging
{
    public const string VariableName = "MOSAIK_LOG";

    /// <summary>
    /// Creates the logger factory, in which the <paramref name="quietCategories"/> log only warnings and errors. <c>MOSAIK_LOG</c> overrides the
    /// arguments with a level or with comma-separated <c>Category=level</c> pairs.
    /// </summary>
    public static ILoggerFactory Create(LogLevel level, params IReadOnlyList<string> quietCategories)
    {
        var setting = Environment.GetEnvironmentVariable(VariableName) ?? "";
        return LoggerFactory.Create(builder =>
        {
            builder.SetMinimumLevel(level);
            foreach (var category in setting.Length == 0 ? quietCategories : [])
                builder.AddFilter(category, LogLevel.Warning);
            foreach (var part in setting.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
            {
                var (category, text) = part.Split('=') is [var name, var value] ? (name, value) : (null, part);
                if (ParseLevel(text) is not { } parsedLevel)
                    throw new ToolException(
                        $"{VariableName}: the level must be trace, debug, info, warn or error, not '{text}'");
                if (category is null)
                    builder.SetMinimumLevel(parsedLevel);
                else
                    builder.AddFilter(category, parsedLevel);
            }

            builder.AddSimpleConsole(options =>
            {
                options.SingleLine = true;
                options.TimestampFormat = "HH:mm:ss.fff ";
                options.ColorBehavior = LoggerColorBehavior.Disabled;
            });
            builder.AddConsole(options => options.LogToStandardErrorThreshold = LogLevel.Trace);
        });
    }

    private static LogLevel? ParseLevel(string text) => text.ToLowerInvariant() switch
    {
        "trace" => LogLevel.Trace,
        "debug" => LogLevel.Debug,
        "info" => LogLevel.Information,
        "warn" => LogLevel.Warning,
        "error" => LogLevel.Error,
        _ => null,
    };
}
