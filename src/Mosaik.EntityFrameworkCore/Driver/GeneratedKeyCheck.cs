using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.Extensions.Logging;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Warns about a job that seems to contain a key that is not generated yet, as in "Order 0 is paid". A zero may be intended, so the job is
/// not refused. The mistake shows in every call, so only the first jobs of each queue and type are checked.
/// </summary>
internal sealed class GeneratedKeyCheck
{
    private const int MaxChecks = 100, MaxTextLength = 1000;

    private readonly ConcurrentDictionary<(string Queue, Type Type), int> _checkCounts = [];

    public void Check(ContextInternals context, string queue, object? value, ILogger logger)
    {
        if (value is null || _checkCounts.GetValueOrDefault((queue, value.GetType())) is not (< MaxChecks and var count))
            return;
        var entry = ContainsZero(value) ? context.Changes.FirstOrDefault(static added => added.EntityType.GetProperties().Any(added.HasTemporaryValue)) : null;
        _checkCounts[(queue, value.GetType())] = entry is null ? count + 1 : MaxChecks;
        if (entry is not null)
            OutboxLog.KeyNotGenerated(logger, queue, entry.EntityType.DisplayName());
    }

    // Reading fields runs no application code.
    private static bool ContainsZero(object value) => IsZero(value) || Array.Exists(
        value.GetType().GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic),
        field => (field.FieldType == typeof(string) || field.Name.Contains("Id", StringComparison.Ordinal)) && IsZero(field.GetValue(value)));

    private static bool IsZero(object? value) =>
        value is 0 or 0L || (value is string { Length: <= MaxTextLength } text && text.Split(' ', '/', '#', ':', '=', '-').Contains("0"));
}
