using Microsoft.Extensions.Logging;

namespace Mosaik.Primitives;

/// <summary>
/// Resolves wire names (the type names from which ids are derived) for one node. Logs one message for each type whose wire name is based on
/// its CLR name, because renaming or moving such a type changes the ids.
/// </summary>
internal sealed partial class WireNameResolver(ILogger logger)
{
    private readonly Lock _lock = new();
    private readonly HashSet<Type> _loggedTypes = [];

    public string Resolve(Type type)
    {
        var clrNamedTypes = new List<Type>();
        var name = WireNames.BuildName(type, clrNamedTypes);
        foreach (var clrNamedType in clrNamedTypes)
        {
            bool isFirstUse;
            lock (_lock)
                isFirstUse = _loggedTypes.Add(clrNamedType);
            if (isFirstUse)
                LogDerivedName(clrNamedType, WireNames.Of(clrNamedType));
        }
        return name;
    }

    [LoggerMessage(1100, LogLevel.Information,
        "{Type} is identified on the wire by its CLR name, {WireName}. Renaming or moving the type changes the ids derived from it. " +
        "To keep them stable, give it a [WireName] or use explicit ids.")]
    private partial void LogDerivedName(Type type, string wireName);
}
