/**
 * Reprise in JUnit tests. {@link io.github.reprisemq.junit.RepriseTest} gives a test a Kafka-compatible cluster, and
 * {@link io.github.reprisemq.junit.RepriseExec} tests a program under simulated faults. Both run Reprise's commands,
 * which are in this jar, as child processes.
 */
package io.github.reprisemq.junit;
