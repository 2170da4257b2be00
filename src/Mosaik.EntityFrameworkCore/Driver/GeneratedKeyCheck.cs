using System.Collections.Concurrent;
using System.Reflection;
using Microsoft.EntityFrameworkCore.Update;
using Microsoft.Extensions.Logging;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>
/// Detects a job with a key that is not generated yet. A job that names the unsaved entity, as in "Order 0 is paid" or an <c>OrderId</c> of 0,
/// is refused. Any other zero may be intended, so it causes one warning for each queue and type.
/// </summary>
internal sealed class GeneratedKeyCheck
{
    private const int MaxTextLength = 1000;

    private static readonly char[] Separators = [' ', '/', '#', ':', '=', '-'];

    private readonly ConcurrentDictionary<Type, FieldInfo[]> _fields = [];
    private readonly ConcurrentDictionary<(string Queue, Type Type), bool> _warned = [];

    /// <exception cref="InvalidOperationException">The job refers to an unsaved entity by the key 0.</exception>
    public void Check(ContextInternals context, string queue, object? value, ILogger logger)
    {
        if (value is null || GetLabelsOfZeros(value).ToList() is not { Count: > 0 } labels)
            return;
        var entities = context.Changes.Where(HasTemporaryKey).Select(static entry => entry.EntityType).Distinct().Select(static type => type.ShortName()).ToList();
        if (entities.Find(entity => labels.Intersect([entity, entity + "Id"], StringComparer.OrdinalIgnoreCase).Any()) is { } named)
        {
            throw new InvalidOperationException(
                $"The job refers to {named} 0, because the database has not yet generated the key of the new {named}. Call BeginTransaction, "
                + "SaveChanges, Enqueue and Commit in this order.");
        }

        if (entities.Count > 0 && _warned.TryAdd((queue, value.GetType()), value: true))
            OutboxLog.KeyNotGenerated(logger, queue, entities[0]);
    }

    private static bool HasTemporaryKey(IUpdateEntry entry) => entry.EntityType.FindPrimaryKey()?.Properties.Any(entry.HasTemporaryValue) == true;

    /// <summary>Returns what each zero stands for: the word before it, the name of its member, or an empty string if that is unknown.</summary>
    private IEnumerable<string> GetLabelsOfZeros(object value)
    {
        if (value is string or int or long)
            return GetLabelsOfZeros(value, member: "");

        // Reading fields runs no application code. Text in a member often comes from users, so it is no reason for a refusal.
        return _fields.GetOrAdd(value.GetType(), FindFields).SelectMany(field => field.FieldType == typeof(string)
            ? GetLabelsOfZeros(field.GetValue(value), member: "").Select(static _ => "")
            : GetLabelsOfZeros(field.GetValue(value), field.Name));
    }

    private static IEnumerable<string> GetLabelsOfZeros(object? value, string member)
    {
        if (value is 0 or 0L)
            return [member.TrimStart('<', '_').Split('>')[0]]; // a property's field is named <OrderId>k__BackingField
        if (value is not string { Length: <= MaxTextLength } text)
            return [];
        var words = text.Split(Separators, StringSplitOptions.RemoveEmptyEntries);
        return words.Zip(words.Prepend("")).Where(static pair => pair.First is "0" or "0." or "0,").Select(static pair => pair.Second);
    }

    private static FieldInfo[] FindFields(Type type) => Array.FindAll(
        type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic),
        static field => field.FieldType == typeof(string) || field.Name.Contains("Id", StringComparison.Ordinal));
}
