using Microsoft.Extensions.Logging;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>Reports the types whose changes cannot be checked, because <see cref="JsonLayout"/> has omitted their schema.</summary>
internal static partial class SchemaLog
{
    public static void WarnIfOmitted(ILogger logger, params ReadOnlySpan<Layout?> layouts)
    {
        foreach (var layout in layouts)
        {
            if (layout?.OmittedType is { } type)
                Omitted(logger, type);
        }
    }

    [LoggerMessage(1101, LogLevel.Warning,
        "The JSON schema of {Type} is too large to record, so a renamed property or another incompatible change will not be detected. Split the type.")]
    private static partial void Omitted(ILogger logger, string type);
}
