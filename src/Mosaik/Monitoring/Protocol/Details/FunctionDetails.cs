using Mosaik.Functions;
using Mosaik.Functions.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using static Mosaik.Monitoring.Protocol.Details.DetailFields;

namespace Mosaik.Monitoring.Protocol.Details;

/// <summary>The part that a node plays for a function. The values are part of the wire format.</summary>
internal enum FunctionRole : byte
{
    Handler,

    /// <summary>A handler that waits for its node to become the leader of a group.</summary>
    Standby,
    Caller,
}

/// <summary>The counters of a node's handler or callers of one function (docs/protocol/figures.md#functions). Calls include failed calls.</summary>
internal sealed record FunctionDetails(UniqueId Id, string Name, FunctionRole Role, long Capacity, long Running, long Waiting, long Calls, long Failed)
{
    public const int MaxCount = 256;

    public static FunctionDetails[] FromSnapshot(FunctionsSnapshot snapshot) =>
    [
        .. snapshot.Handlers.Select(static handler => new FunctionDetails(
            handler.Id, handler.Name, handler.IsStandby ? FunctionRole.Standby : FunctionRole.Handler,
            handler.Capacity, handler.Running, Waiting: 0, handler.Served + handler.Failed, handler.Failed)),
        .. snapshot.Callers.GroupBy(static caller => caller.Id).Select(static callers => new FunctionDetails(
            callers.Key, callers.First().Name, FunctionRole.Caller, Capacity: 0, callers.Sum(static c => c.Running), callers.Sum(static c => c.Waiting),
            callers.Sum(static c => c.Succeeded + c.Failed), callers.Sum(static c => c.Failed))),
    ];

    /// <summary>Returns the recent calls of the handlers and callers that are not idle.</summary>
    public static (UniqueId Id, bool IsCaller, CallActivity Activity)[] ListActivity(FunctionsSnapshot snapshot) =>
    [
        .. snapshot.Handlers.Select(static handler => (Key: (handler.Id, IsCaller: false), handler.Activity))
            .Concat(snapshot.Callers.Select(static caller => (Key: (caller.Id, IsCaller: true), caller.Activity)))
            .Where(static entry => !entry.Activity.IsEmpty)
            .GroupBy(static entry => entry.Key, static entry => entry.Activity, static (key, parts) => (key.Id, key.IsCaller, CallActivity.Combine([.. parts]))),
    ];

    public static FunctionDetails Read(ref PostcardReader reader) => new(
        reader.ReadId(), reader.ReadText(), (FunctionRole)reader.ReadNumber(byte.MaxValue), Capacity: reader.ReadNumber(int.MaxValue),
        Running: reader.ReadNumber(int.MaxValue), Waiting: reader.ReadNumber(int.MaxValue), Calls: reader.ReadNumber(), Failed: reader.ReadNumber());

    public void Write(ref PostcardWriter writer)
    {
        var id = Id;
        writer.WriteRaw(id.AsSpan());
        WriteText(ref writer, Name);
        foreach (var number in (ReadOnlySpan<long>)[(long)Role, Capacity, Running, Waiting, Calls, Failed])
            writer.WriteUInt64((ulong)number);
    }
}
