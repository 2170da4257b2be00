namespace Mosaik.Web.Replica;

internal interface IAlarmGrain : IGrainWithIntegerKey
{
    /// <summary>Stores a text, and registers a reminder that announces it every second.</summary>
    Task SetAsync(string text);
}

/// <summary>A grain with stored state and a reminder.</summary>
internal sealed class AlarmGrain([PersistentState("alarm")] IPersistentState<List<string>> texts) : Grain, IAlarmGrain, IRemindable
{
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(1);

    /// <summary>The state at the last reminder in this process. Reading it does not activate the grain.</summary>
    public static string Announced { get; private set; } = "";

    public async Task SetAsync(string text)
    {
        texts.State.Add(text);
        await texts.WriteStateAsync();
        await this.RegisterOrUpdateReminder("announce", Period, Period);
    }

    public Task ReceiveReminder(string reminderName, TickStatus status)
    {
        Announced = string.Join(',', texts.State);
        return Task.CompletedTask;
    }
}
