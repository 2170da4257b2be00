using Mosaik;

await using var network = await Network.StartAsync("house");

if (args is ["sensor"])
{
    await using var producer = network.Streams.Produce<Reading>();
    for (var celsius = 20; celsius < 23; celsius++)
        await producer.WriteAsync(new Reading("kitchen", celsius));    // waits for a consumer
    await producer.FlushAsync();                                       // waits until the consumer has them
}
else
{
    await using var consumer = network.Streams.Consume<Reading>();
    await foreach (var reading in consumer.ReadAllAsync().Take(3))
        Console.WriteLine(reading);
}

internal sealed record Reading(string Room, double Celsius);
